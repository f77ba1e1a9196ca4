import type { MemberClient } from "../client";
import type { GrantStep } from "./compare";
import { permissionType } from "./permissions";

/**
 * Applies one change of a user, role or permission to etcd. Steps must run one at a time, because each such change
 * invalidates the client's auth token.
 */
export async function applyStep(member: MemberClient, name: string, step: GrantStep): Promise<unknown> {
  switch (step.kind) {
    case "role":
      return member.call(({ auth }, options) => auth.roleAdd({ name }, options));
    case "user": {
      const { password } = step;
      const login = password === undefined ? { options: { no_password: true } } : { password };
      return member.call(({ auth }, options) => auth.userAdd({ name, ...login }, options));
    }
    case "password":
      return member.call(({ auth }, call) =>
        auth.userChangePassword({ name, password: step.password }, call),
      );
    case "user-role":
      return member.call(({ auth }, options) => auth.userGrantRole({ user: name, role: step.role }, options));
    case "grant":
    case "revoke": {
      const { canRead, canWrite } = step.result;
      const { key, range_end = Buffer.alloc(0) } = step.requested;

      // etcd may add a permission with less access instead of replacing the old one: `RoleGrantPermission` in etcd's
      // auth/store.go.
      if (step.kind === "revoke") {
        await member.call(({ auth }, options) =>
          auth.roleRevokePermission({ role: name, key, range_end }, options),
        );
      }

      if (!canRead && !canWrite) return undefined;
      const perm = { permType: permissionType(step.result), key, range_end };
      return member.call(({ auth }, options) => auth.roleGrantPermission({ name, perm }, options));
    }
  }
}
