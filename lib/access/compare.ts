/** Compares a user with the wanted one, and returns the steps in between. It sends no request. */
import { accessTo, hasAccess, without, type Access, type Permission, type Role } from "./permissions";
import { hasRole, ROOT, type UserState } from "./users";

export interface WantedUser {
  /** `root`, or the permissions of the user's own role on these ranges. Its other ranges stay as they are. */
  readonly access: typeof ROOT | readonly Permission[];
  /** Password for a new user. @default - the user logs in with a client certificate */
  readonly password?: string | undefined;
}

/** A change of what a role allows on one range. */
export interface PermissionStep {
  readonly kind: "permission";
  readonly role: string;
  readonly held: Access;
  /** The permission afterwards. Without any access, it is deleted. */
  readonly wanted: Permission;
  /** Whether a part of the access remains, but etcd may not replace the permission in place. */
  readonly needsBridge: boolean;
}

interface StepOfUser {
  readonly user: string;
  /** False if the change is already in effect. */
  readonly isNeeded: boolean;
}

/** One change of a user, or of one of its roles. */
export type AccessStep = StepOfUser &
  (
    | PermissionStep
    | { readonly kind: "role" | "delete-role"; readonly role: string }
    | { readonly kind: "user"; readonly password: string | undefined }
    | { readonly kind: "password"; readonly password: string }
    | { readonly kind: "user-role" | "revoke-role"; readonly role: string }
    | { readonly kind: "delete-user" }
  );

/** Returns the steps that create or complete a user. In this order, a failure halfway grants no unintended access. */
export function compareUser(state: UserState, { access, password }: WantedUser): AccessStep[] {
  const user = state.name;
  const role = access === ROOT ? ROOT : user;

  const steps: AccessStep[] = [];
  if (access !== ROOT) {
    steps.push({ user, kind: "role", role, isNeeded: state.ownRole === undefined });
    steps.push(...comparePermissions(user, state.ownRole ?? { name: role, permissions: [] }, access));
  }
  steps.push({ user, kind: "user", password, isNeeded: !state.exists });
  steps.push({ user, kind: "user-role", role, isNeeded: !hasRole(state, role) });
  return steps;
}

/** Returns a step for each of the wanted permissions of a user's own role. */
export function comparePermissions(
  user: string,
  { name: role, permissions: present }: Role,
  permissions: readonly Permission[],
): (StepOfUser & PermissionStep)[] {
  return permissions.map((wanted) => {
    const held = accessTo(present, wanted);
    const loses = hasAccess(without(held, wanted));
    const gains = hasAccess(without(wanted, held));
    // etcd only replaces the first permission that begins at a key, and otherwise adds one: `RoleGrantPermission` in
    // its auth/store.go.
    const isAmbiguous = present.filter(({ key }) => key.equals(wanted.key)).length > 1;
    const needsBridge = loses && hasAccess(wanted) && isAmbiguous;
    return { user, kind: "permission", role, held, wanted, needsBridge, isNeeded: loses || gains };
  });
}

export const deleteUser = (user: string): AccessStep => ({ user, kind: "delete-user", isNeeded: true });
