/**
 * The rule for the users of a restore: docs/backups.md#users. It decides from the model's disks, and never from the
 * restore's record, which may be wrong.
 */
import { isDeepStrictEqual } from "node:util";
import type { Authentication } from "../../lib/backups/auth-buckets";
import { backupName } from "../../lib/backups/backup";
import { majorityOf, Violation, type Cluster, type Data } from "./model/cluster";
import type { ModelRequest } from "./model/restore";
import type { Database, RestoreObserver, Restores } from "./model/restores";
import { CREATED_USERS, enableAuth, formatUsers, NO_USERS } from "./model/users";

/** One answer to the question which users a cluster has. A fault during a run can make several answers right. */
interface Present {
  /** The newest database; undefined if none is left. */
  readonly newest: Database | undefined;
  /** Whether a quorum of members or of databases is left. */
  readonly hasQuorum: boolean;
}

/** A restore that may have moved data. */
interface Switch {
  readonly users: Authentication;
  /** The users before it, or before the unfinished restore that has replaced them. */
  readonly earlier: readonly Present[];
  /** The same for the first of several unfinished restores; empty if that one has no undo. */
  readonly first: readonly Present[];
  /** Whether it has replaced the users, or an unfinished restore before it has. */
  readonly hasReplaced: boolean;
  /** The same, but also true if the restore could not know. */
  readonly mayHaveReplaced: boolean;
  /** Whether an undo was to have the earlier users. */
  readonly isSaved: boolean;
  readonly followsUnfinished: boolean;
}

const isSame = (a: Authentication, b: Authentication | undefined): boolean =>
  isDeepStrictEqual([a.isEnabled, a.users, a.roles], [b?.isEnabled, b?.users, b?.roles]);

const hasOwnUsers = (users: Authentication): boolean =>
  ![NO_USERS, CREATED_USERS].some((one) => one.revision === users.revision && isSame(one, users));

const databaseOf = ({ revision, users = NO_USERS }: Data): Database => ({ revision, users });

const newestOf = (databases: readonly Database[]): Database | undefined =>
  databases.toSorted((a, b) => b.revision - a.revision || b.users.revision - a.users.revision)[0];

const formatPresent = ({ newest, hasQuorum }: Present): string =>
  newest === undefined ? "no database" : `${formatUsers(newest.users)}${hasQuorum ? "" : " in a minority"}`;

export class UsersRule implements RestoreObserver {
  /** By the token of the restore. */
  private readonly switches = new Map<string, Switch>();
  private unfinished: Switch | undefined;
  /** Whether a member has had authentication since the last finished restore, as far as a run has seen. */
  private hasSeenAuth = false;

  // These describe the present run.
  private request: ModelRequest = {};
  private shown: Present[] = [];
  private atStop: Present[] = [];
  private usersAfterPreparing: Authentication | undefined;

  constructor(
    private readonly restores: Restores,
    private readonly trace: string[],
    private readonly covered: Set<string>,
  ) {}

  /** Whether a restore may not find the users from before an unfinished one, because no backup has them. */
  get mayLackUsers(): boolean {
    const { unfinished } = this;
    if (unfinished === undefined || unfinished.isSaved) return false;
    return unfinished.mayHaveReplaced || this.disks.every(({ isDamaged }) => isDamaged === true);
  }

  onRun(request: ModelRequest): void {
    this.request = request;
    this.shown = [];
    this.atStop = [];
    this.usersAfterPreparing = undefined;
  }

  onShow(newest: Database, hasQuorum: boolean): void {
    this.shown.push({ newest, hasQuorum });
    this.hasSeenAuth ||= newest.users.isEnabled;
  }

  onPrepare(): void {
    const { network } = this.restores.project;
    if (network.isServing(network.current!)) this.usersAfterPreparing ??= network.current!.users;
    if (this.atStop.length > 0) this.covered.add("prepared again after the stop");
    else if (this.shown.length > 1) this.covered.add("prepared again before the stop");
  }

  onStop(): void {
    this.atStop = this.presentUsers();
    this.hasSeenAuth ||= this.disks.some(({ users }) => users?.isEnabled === true);
  }

  onSwitch(cluster: Cluster): void {
    const { restores, request, unfinished } = this;
    const { users } = cluster;
    const backup = this.backupNamed(restores.sources.get(cluster)!);
    // A disk can fail after the stop, before or after the restore has read it.
    const possible = [...this.atStop, ...this.presentUsers()];
    const earlier = possible.filter((present) => this.allows(users, present, backup));
    this.trace.push(`  the new data has ${formatUsers(users)}`);
    if (earlier.length === 0) {
      const before = [...new Set(possible.map(formatPresent))].join(" or ");
      throw new Violation(`wrong users: before, ${before}; in the backup, ${formatUsers(backup.users)}`);
    }
    this.covered.add(this.reasonForBackupUsers(earlier[0]!, backup) ?? this.describeKept(earlier[0]!));

    const differs = ({ newest }: Present): boolean =>
      !isSame(users, newest?.users) || hasOwnUsers(users) !== hasOwnUsers(newest!.users);
    // With --with-users, no database is copied only to compare its users.
    const isBlind =
      request.withUsers === true &&
      !this.shown.some(({ newest, hasQuorum }) => hasQuorum && newest!.users === this.latestUsers);
    const hasUndo = request.withoutUndo !== true && earlier.every(({ newest }) => newest !== undefined);
    // Without a new undo, the last one only counts if this restore has found no members with their own users.
    const isStillSaved =
      unfinished?.isSaved === true &&
      request.withUsers !== true &&
      !this.shown.some(({ hasQuorum }) => hasQuorum) &&
      earlier.every(({ newest }) => isSame(unfinished.users, newest?.users));
    this.unfinished = {
      users,
      earlier,
      first: unfinished?.first ?? (hasUndo ? possible : []),
      hasReplaced: earlier.every(differs) || unfinished?.hasReplaced === true,
      mayHaveReplaced: earlier.some(differs) || isBlind || unfinished?.mayHaveReplaced === true,
      isSaved: unfinished?.mayHaveReplaced === true ? unfinished.isSaved : hasUndo || isStillSaved,
      followsUnfinished: unfinished !== undefined,
    };
    this.switches.set(cluster.token, this.unfinished);
    this.hasSeenAuth ||= users.isEnabled;
  }

  onDone(): void {
    const { users } = this.unfinished!;
    const { sources, project } = this.restores;
    const inBackup = this.backupNamed(sources.get(project.network.current!)!).users;
    // The run may have continued a restore that did not have the option.
    if (this.request.withUsers === true && !isSame(users, inBackup) && !isSame(users, enableAuth(inBackup))) {
      throw new Violation("--with-users has not restored the users of the backup");
    }
    this.unfinished = undefined;
    this.hasSeenAuth = false;
  }

  /** Checks a printed command that undoes the restore with this token. */
  checkUndo(line: string, name: string, token: string): void {
    const restore = this.switches.get(token) ?? this.unfinished!;
    const withUsers = line.includes("--with-users");
    if (withUsers ? !restore.mayHaveReplaced : restore.hasReplaced) {
      throw new Violation(`the users were ${withUsers ? "not " : ""}replaced, but it prints: ${line}`);
    }
    this.covered.add(withUsers ? "undo with users" : "undo without users");

    // The undo of a restore that follows an unfinished one has the data of that one.
    const isFirst = line.includes("the unfinished restore as well");
    if (!withUsers || (restore.followsUnfinished && !isFirst)) return;
    const { users } = this.backupNamed(name);
    const known = restore.first.flatMap(({ newest }) => newest?.users ?? []);
    if (known.length > 0 && !known.some((one) => isSame(one, users))) {
      throw new Violation(`the undo has ${formatUsers(users)}, and not the earlier users: ${line}`);
    }
  }

  /** Returns the exception that applies; undefined if the present users stay. */
  private reasonForBackupUsers({ newest, hasQuorum }: Present, backup: Database): string | undefined {
    if (this.request.withUsers === true) return "backup's users: --with-users";
    if (newest === undefined) return "backup's users: no database";
    if (!hasOwnUsers(newest.users)) return "backup's users: never had any";

    const isNewer = backup.revision >= newest.revision && backup.users.revision > newest.users.revision;
    return !hasQuorum && isNewer ? "backup's users: newer than a minority" : undefined;
  }

  private describeKept({ newest, hasQuorum }: Present): string {
    if (this.unfinished?.hasReplaced === true) return "kept: from before an unfinished restore";
    if (!newest!.users.isEnabled) return "kept: open cluster";
    if (!hasQuorum) return "kept: minority";
    return this.shown.length === 0 ? "kept: all down" : "kept: running";
  }

  private allows(users: Authentication, present: Present, backup: Database): boolean {
    const { auth } = this.restores;
    const isKept = this.reasonForBackupUsers(present, backup) === undefined;
    const wanted = isKept ? present.newest!.users : backup.users;
    if (auth ?? present.newest?.users.isEnabled === true) return isSame(users, enableAuth(wanted));

    // Authentication also stays on if only a damaged database or an unfinished restore has it.
    const mayEnable = auth === undefined && this.hasSeenAuth;
    return isSame(users, wanted) || (mayEnable && isSame(users, enableAuth(wanted)));
  }

  /** Data that an unfinished restore wrote does not count, unless that restore has kept the users. */
  private presentUsers(): Present[] {
    const { unfinished } = this;
    if (unfinished === undefined) return this.usersOfMembers([]);

    // Nothing records whether a quorum had the earlier users, unless they were kept.
    const earlier = unfinished.earlier.flatMap((one) => [one, { ...one, hasQuorum: true }]);
    if (unfinished.hasReplaced) return earlier;

    const kept = unfinished.isSaved
      ? earlier.flatMap((one) => this.usersOfMembers([one]))
      : this.usersOfMembers([]);
    return unfinished.mayHaveReplaced ? [...earlier, ...kept] : kept;
  }

  private usersOfMembers(saved: readonly Present[]): Present[] {
    const { disks, shown } = this;
    const { savedMembers, definition } = this.restores.project;
    const readable = disks.filter(({ isDamaged }) => isDamaged !== true).map(databaseOf);
    const seen = [...shown, ...saved];
    const databases = [...readable, ...seen.flatMap(({ newest }) => newest ?? [])];
    if (readable.length < disks.length) this.covered.add("damaged database");

    // Damage may only show in a copy, and a restore does not copy databases in order to count them.
    const quorum = majorityOf(savedMembers.length || definition.members.length);
    const quorums = [readable, disks].map(
      ({ length }) => length >= quorum || seen.some((one) => one.hasQuorum),
    );
    const candidates = [newestOf(databases), ...this.withUnseenChange(databases, seen)];
    return candidates.flatMap((newest) => quorums.map((hasQuorum) => ({ newest, hasQuorum })));
  }

  /**
   * Returns the databases that a restore may take for the newest. Without authentication, a stopped member's machine
   * does not report the revision of its users.
   */
  private withUnseenChange(databases: readonly Database[], seen: readonly Present[]): Database[] {
    if (newestOf(databases)?.users.isEnabled !== false) return [];

    const ofQuorum = seen.flatMap(({ newest, hasQuorum }) => (hasQuorum ? (newest ?? []) : []));
    const wasInTime = this.usersAfterPreparing === newestOf(databases)!.users;
    if (ofQuorum.length > 0) return wasInTime && this.shown.length > 0 ? [] : [newestOf(ofQuorum)!];

    const highest = Math.max(...databases.map(({ revision }) => revision));
    return databases.filter(({ revision }) => revision === highest);
  }

  private get latestUsers(): Authentication {
    return this.restores.project.network.current!.users;
  }

  private get disks(): Data[] {
    return [...this.restores.project.network.hosts.values()].flatMap(({ disk }) => disk ?? []);
  }

  private backupNamed(name: string): Database {
    const { backups, usersInBackups } = this.restores.project;
    const { revision } = backups.find((one) => backupName(one) === name)!;
    return { revision, users: usersInBackups.get(name)! };
  }
}
