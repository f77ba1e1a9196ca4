/** The output of `grant`. */
import type { AccessStep } from "../../access/compare";
import { accessWords, permissionTable, rangeWords, textOf } from "../../access/permission-table";
import { hasAccess, permissionType, prefixOf, without, type Permission } from "../../access/permissions";
import { hasRole, ROOT } from "../../access/users";
import { quotedCommand } from "../../common/advice";
import { joinAnd, oneLine } from "../../common/messages";
import type { GrantReport, GrantRequest } from "../../operations/auth/grant";

/** @param declaredIn the definition, if it has `clients` */
export function renderText(
  { steps, users, fullAccess }: GrantReport,
  request: GrantRequest | undefined,
  declaredIn: string | undefined,
): string {
  const lines = request?.kind === "revoke" ? revocationLines(steps, request) : steps.map(stepLine);
  if (lines.length > 0) lines.push("");
  lines.push(permissionTable(users));

  const withFullAccess =
    fullAccess === undefined
      ? `not checked among so many users; to list them, run ${quotedCommand("grant")}`
      : joinAnd(fullAccess.map((user) => oneLine(user)));
  if (withFullAccess !== "") lines.push("", `users with full access: ${withFullAccess}`);
  if (declaredIn !== undefined) lines.push("", `users are declared under clients in ${declaredIn}`);
  return lines.join("\n");
}

function revocationLines(steps: readonly AccessStep[], { name, permissions }: GrantRequest): string[] {
  const changes = steps.filter(({ isNeeded }) => isNeeded);
  if (changes.length > 0) return changes.map(stepLine);
  return permissions.map(
    (named) =>
      `nothing to revoke: role ${name} has no permission to ${accessWords(named).replace("and", "or")} ${rangeWords(named)}`,
  );
}

function stepLine(step: AccessStep): string {
  const { user: name } = step;
  const line = (verb: string, rest: string): string =>
    step.isNeeded ? `${verb.padEnd(9)} ${rest}` : `unchanged ${rest}`;

  switch (step.kind) {
    case "role":
      return line("created", `role ${name}`);
    case "user":
      if (!step.isNeeded) return line("created", `user ${name}`);
      if (step.password !== undefined) return line("created", `user ${name} with a password`);
      return line("created", `user ${name} without a password; logs in with its client certificate`);
    case "password":
      return line("set", `password of user ${name}`);
    case "user-role":
      return line("granted", `role ${step.role} to user ${name}`);
    case "revoke-role":
      return line("revoked", `role ${step.role} from user ${name}`);
    case "delete-role":
      return line("deleted", `role ${step.role}`);
    case "delete-user":
      return line("deleted", `user ${name}`);
    case "permission": {
      const { held, wanted } = step;
      const lost = without(held, wanted);
      if (hasAccess(lost)) {
        return line("revoked", `${accessWords(lost)} on ${rangeWords(wanted)} from role ${name}`);
      }
      return line("granted", `${accessWords(wanted)} on ${rangeWords(wanted)} to role ${name}`);
    }
  }
}

/** Formats the result of `grant` as JSON. `schemaVersion` increases when a field is removed or changes its meaning. */
export function renderJson(
  { isAuthEnabled, steps, users, fullAccess }: GrantReport,
  declaredIn: string | undefined,
): string {
  const report = {
    schemaVersion: 1,
    isAuthEnabled,
    changes: steps.filter(({ isNeeded }) => isNeeded).map(stepLine),
    users: users.map((user) => ({
      user: user.name,
      isRoot: hasRole(user, ROOT),
      permissions: user.roles.flatMap(({ name: role, permissions }) =>
        permissions.map((permission) => ({ role, ...permissionJson(permission) })),
      ),
    })),
    fullAccess: fullAccess ?? null,
    declaredIn: declaredIn ?? null,
  };
  return JSON.stringify(report, null, 2);
}

/**
 * Converts an etcd permission to an object for the JSON output. Its key range is given in base64, because keys can
 * contain any bytes. A range that is a UTF-8 prefix is also given as text, in `prefix`.
 */
function permissionJson(permission: Permission): object {
  const { key, range_end } = permission;
  return {
    // The argument of `etcdctl role grant-permission`.
    access: permissionType(permission).toLowerCase(),
    prefix: textOf(prefixOf(permission)),
    key: key.toString("base64"),
    rangeEnd: range_end?.toString("base64") ?? null,
  };
}
