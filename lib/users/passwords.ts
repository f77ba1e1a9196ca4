import { isAuthEnabled, readAuthRevision, usersWithPassword } from "../access/users";
import { readAuthentication, type Authentication } from "../backups/auth-buckets";
import { saveSnapshotOf } from "../backups/save-snapshot";
import { temporaryFile, withTemporaryFolder } from "../backups/snapshot-file";
import type { MemberClient } from "../client";
import { quotedCommand } from "../common/advice";
import { ExternalError } from "../common/errors";
import type { Progress } from "../common/print";

/**
 * Finds out which users have a password. If authentication is off, this downloads a snapshot, because nothing else
 * shows it. A later call only downloads a new one if a user or role has changed.
 */
export class PasswordFinder {
  private saved: Authentication | undefined;

  constructor(private readonly progress: Progress) {}

  /** Returns the users in `names` that have a password. */
  async find(member: MemberClient, names: readonly string[]): Promise<string[]> {
    if (names.length === 0 || (await isAuthEnabled(member))) return usersWithPassword(member, names);

    if (this.saved === undefined || this.saved.revision !== (await readAuthRevision(member))) {
      this.saved = await this.download(member);
    }
    const { users } = this.saved;
    return names.filter((name) => Boolean(users.get(name)?.passwordHash));
  }

  private async download(member: MemberClient): Promise<Authentication> {
    const { signal, onLine } = this.progress;
    const saved = await withTemporaryFolder(async (folder) => {
      const file = temporaryFile({ folder });
      await saveSnapshotOf(member, file, { signal, onLine });
      return readAuthentication(file).catch(() => undefined);
    });
    if (saved !== undefined) return saved;

    throw new ExternalError(`cannot read the users in the database of ${member.endpoint.label}`, {
      remedy: `run ${quotedCommand("verify")}; if \`up\` has to repair the member, set auth: keep for that run`,
    });
  }
}
