import { isAuthEnabled, usersWithPassword } from "../../access/users";
import { presentAuthentication } from "../../backups/authentication";
import { withTemporaryFolder } from "../../backups/snapshot-file";
import type { MemberClient } from "../../client";
import { quotedCommand } from "../../common/advice";
import { ExternalError } from "../../common/errors";
import type { Progress } from "../../common/print";

/**
 * Returns the users in `names` that have a password. If authentication is off, this downloads a snapshot, because
 * nothing else shows who has one.
 */
export async function findPasswords(
  member: MemberClient,
  names: readonly string[],
  { signal, onLine }: Progress,
): Promise<string[]> {
  if (names.length === 0 || (await isAuthEnabled(member))) return usersWithPassword(member, names);

  const saved = await withTemporaryFolder((folder) =>
    presentAuthentication({ client: member, hasQuorum: true }, { folder, signal, onLine }),
  );
  if (saved !== undefined) return names.filter((name) => Boolean(saved.users.get(name)?.passwordHash));
  throw new ExternalError(`cannot read the users in the database of ${member.endpoint.label}`, {
    remedy: `run ${quotedCommand("verify")}; if \`up\` has to repair the member, set auth: keep for that run`,
  });
}
