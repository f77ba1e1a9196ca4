/** The `grant` commands that messages suggest. */
import { existsSync } from "node:fs";
import { prefixOf, type Role } from "../../access/permissions";
import { formatPrefix } from "../../common/prefix";
import { ROOT } from "../../access/users";
import { AS_OPERATOR, commandFor } from "../../common/advice";
import { quoteForShell } from "../../common/messages";

/**
 * Returns the `cdktf-etcd grant` options that recreate the roles' permissions, e.g. `["--prefix /app/ --read"]`. If no
 * key prefix can be derived, the options contain the placeholder `PREFIX`.
 */
export function grantOptionsFor(roles: readonly Role[]): string[] {
  if (roles.some(({ name }) => name === ROOT)) return ["--root"];
  const known = roles
    .flatMap(({ permissions }) => permissions)
    .map((permission) => {
      const keys = keysOption(prefixOf(permission)?.toString());
      const read = permission.canRead ? " --read" : "";
      const write = permission.canWrite ? " --write" : "";
      return `${keys}${read}${write}`;
    });
  return known.length > 0 ? known : ["--prefix PREFIX --read --write"];
}

function keysOption(prefix: string | undefined): string {
  if (prefix === undefined) return "--prefix PREFIX";
  return prefix === "" ? "--all-keys" : `--prefix ${formatPrefix(prefix)}`;
}

/**
 * Returns shell commands that create an etcd user with a password, and grant it access.
 *
 * @param user.exists whether the user already exists; if so, the commands delete and recreate it
 * @param user.access options for `cdktf-etcd grant`, e.g. `--prefix /app/ --read`
 * @param file path of its password, which the commands create if it is missing
 */
export function passwordCommands(
  { name, exists, access }: { name: string; exists: boolean; access: string },
  file: string,
): string[] {
  const user = quoteForShell(name);

  const commands = existsSync(file) ? [] : [`(umask 077; openssl rand -hex 24 > ${file})`];
  // etcd cannot add a password to a user that was created without one.
  if (exists) commands.push(`${commandFor("etcdctl", AS_OPERATOR)} user delete ${user}`);
  return [...commands, `${commandFor("grant", AS_OPERATOR)} ${user} ${access} --password-file ${file}`];
}
