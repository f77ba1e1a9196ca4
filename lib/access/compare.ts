import { accessTo, type Access, type Permission } from "./permissions";
import { ROOT, type UserState } from "./users";

export interface GrantRequest {
  /** Name of the etcd user. The role that holds its permissions has the same name. */
  readonly name: string;
  readonly kind: "grant" | "revoke";
  readonly permissions: readonly Permission[];
  /** Whether the user gets etcd's `root` role, instead of its own role with key permissions. @default false */
  readonly isRoot?: boolean | undefined;
  /**
   * Password for a new etcd user. For an existing user, it is set only if the user already has a password and
   * authentication is off.
   * @default - the user logs in with a client certificate
   */
  readonly password?: string | undefined;
}

/** One change to etcd's users, roles or permissions. `isNeeded` is false if the change is already in effect. */
export type GrantStep = { readonly isNeeded: boolean } & (
  | { readonly kind: "role" }
  | { readonly kind: "user-role"; readonly role: string }
  | { readonly kind: "user"; readonly password: string | undefined }
  | { readonly kind: "password"; readonly password: string }
  | {
      readonly kind: "grant" | "revoke";
      readonly requested: Permission;
      /** The role's read and write access to the requested key range after this step. */
      readonly result: Access;
    }
);

/**
 * Returns the changes to etcd's users and roles for a grant or revocation. They are ordered so that a failure halfway
 * grants no unintended access.
 */
export function planSteps(state: UserState, request: GrantRequest): GrantStep[] {
  const { name, kind, permissions, password, isRoot = false } = request;
  const changes = permissions.map((requested): GrantStep => {
    const has = accessTo(state.permissions, requested);
    const isGrant = kind === "grant";
    const result = {
      canRead: requested.canRead ? isGrant : has.canRead,
      canWrite: requested.canWrite ? isGrant : has.canWrite,
    };
    const isNeeded = result.canRead !== has.canRead || result.canWrite !== has.canWrite;
    return { kind, isNeeded, requested, result };
  });
  if (kind === "revoke") return changes;

  const role = isRoot ? ROOT : name;
  const setsPassword = state.userExists && !state.isAuthEnabled && password !== undefined;
  const steps: GrantStep[] = [];
  if (setsPassword) steps.push({ kind: "password", isNeeded: true, password });
  if (!isRoot) steps.push({ kind: "role", isNeeded: !state.roleExists });
  steps.push(...changes);
  if (!setsPassword) steps.push({ kind: "user", isNeeded: !state.userExists, password });
  steps.push({ kind: "user-role", role, isNeeded: !state.roles.some((held) => held.name === role) });
  return steps;
}
