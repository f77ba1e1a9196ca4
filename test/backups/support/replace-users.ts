/**
 * The property that allows us to write into a database file: after `replaceUsers`, real etcd has the keys and leases of
 * the backup, and the users of a different cluster. To try other cases, set `REPLACE_USERS_SEED`.
 */
import { copyFileSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Etcd3 } from "etcd3";
import fc from "fast-check";
import { expect } from "vitest";
import { ROOT } from "../../../lib/access/users";
import { readAuthentication, withAuthEnabled } from "../../../lib/backups/auth-buckets";
import { drill } from "../../../lib/backups/drill";
import {
  createDataDir,
  defragment,
  replaceUsers,
  temporaryFile,
  unpack,
  withTemporaryFolder,
  type Snapshot,
  type Workspace,
} from "../../../lib/backups/snapshot-file";
import { ClusterClient, type EndpointProblem } from "../../../lib/client";
import type { TestEtcd } from "../../support/etcd";
import { connect } from "../../support/load/etcd-connection";
import { RawCluster } from "../../support/raw-cluster";
import { TEST_MS } from "../../support/timeouts";
import {
  anyAccess,
  anyData,
  GUARDED_KEYS,
  ODD_NAMES,
  OPEN_END,
  readAccess,
  readData,
  usersOf,
  writeAccess,
  writeData,
  type Access,
  type Data,
  type ShownAccess,
  type User,
} from "./etcd-contents";
import { lastRevision } from "./last-revision";

/** Fixed, so that CI does not fail by chance. */
const SEED = Number(process.env["REPLACE_USERS_SEED"] ?? 126);
const MANAGED = [ROOT, "operator"];
/** Number of users whose logins are tried in each case. */
const LOGINS = 4;
const CHECKSUM_BYTES = 32;
const FORMS = ["snapshot", "database", "defragmented", "torn meta page 0", "torn meta page 1"] as const;

interface Case {
  readonly data: Data;
  /** The users in the backup, which must not come back. */
  readonly inBackup: Access;
  readonly present: Access;
  readonly form: (typeof FORMS)[number];
  /** Whether the backup is from the oldest release, and not from that of the cluster. */
  readonly isOld: boolean;
  /** Whether the backup has already got other users, like one that a restored cluster has saved at once. */
  readonly isReplacedTwice: boolean;
  /** Whether `withAuthEnabled` is used, if the present users have no authentication. */
  readonly enablesAuth: boolean;
}

export const NO_USERS: Access = { isEnabled: false, roles: [], users: [], moreUsers: 0 };
export const EMPTY_CASE: Case = {
  data: { leases: [], writes: [], filler: 0, isCompacted: false },
  inBackup: NO_USERS,
  present: NO_USERS,
  form: "snapshot",
  isOld: false,
  isReplacedTwice: false,
  enablesAuth: false,
};

/** Returns a case with some of everything. */
export function fullCase(moreUsers: number): Case {
  const permissions = [
    { permType: "Read", range: ["a", "c"] },
    { permType: "Write", range: ["b", OPEN_END] },
  ] as const;
  const roles = ODD_NAMES.map((name, index) => ({ name, permissions: [permissions[index % 2]!] }));
  const usersWith = (password: string): User[] =>
    ODD_NAMES.map((name, index) => ({ name, roles: [index], ...(index % 3 !== 1 && { password }) }));
  return {
    ...EMPTY_CASE,
    data: {
      leases: [1n, 2n ** 62n].map((id, index) => ({ id, ttl: 3600 + index })),
      writes: [...ODD_NAMES.map((key, lease) => ({ key, value: key, lease })), { key: "ÿ" }],
      filler: 300,
      isCompacted: true,
    },
    inBackup: { isEnabled: true, roles: roles.slice(3), users: usersWith("old"), moreUsers: moreUsers >> 3 },
    present: { isEnabled: true, roles, users: usersWith("new").slice(0, -1), moreUsers },
  };
}

interface Options {
  /** The release of the cluster. */
  readonly binaries: TestEtcd;
  readonly oldest: TestEtcd;
  /** Cases that always run. */
  readonly examples: readonly Case[];
  readonly randomCases: number;
  readonly maxUsers: number;
}

export function checkReplacedUsers(options: Options): Promise<void> {
  const { binaries, oldest, examples, randomCases, maxUsers } = options;
  const cases = fc.record<Case>({
    data: anyData,
    inBackup: anyAccess(maxUsers),
    present: anyAccess(maxUsers),
    form: fc.constantFrom(...FORMS),
    isOld: fc.boolean(),
    isReplacedTwice: fc.boolean(),
    enablesAuth: fc.boolean(),
  });
  const property = fc.asyncProperty(cases, (one) =>
    withWorkspace(binaries, (workspace) => check(one, one.isOld ? oldest : binaries, binaries, workspace)),
  );
  return fc.assert(property, {
    // Each release gets different cases.
    seed: SEED + Number(binaries.release.split(".")[1]),
    examples: examples.map((example) => [example]),
    numRuns: examples.length + randomCases,
    unbiased: true,
    // A case takes seconds, so shrinking would take hours.
    endOnFailure: true,
    includeErrorInReport: true,
  });
}

export function withWorkspace<T>(binaries: TestEtcd, use: (workspace: Workspace) => Promise<T>): Promise<T> {
  const tools = { ...binaries, etcdutl: binaries.etcdutl! };
  const { signal } = new AbortController();
  return withTemporaryFolder((folder) => use({ tools, folder, signal, onLine: () => undefined }));
}

/** Runs a single member. The client is root by its certificate, so it works with any users. */
export async function withEtcd<T>(
  binaries: TestEtcd,
  dataDir: string,
  use: (etcd: Etcd3, cluster: RawCluster) => Promise<T>,
): Promise<T> {
  const flags = [`--data-dir=${dataDir}`, "--heartbeat-interval=10", "--election-timeout=50"];
  const cluster = await RawCluster.start({ binaries, size: 1, flags, tls: { operator: ROOT } });
  const { clientAuthority, operator } = cluster.secrets!;
  const etcd = connect(cluster.endpoints[0]!, { ...operator, caFile: clientAuthority.caFile }, TEST_MS);
  try {
    return await use(etcd, cluster);
  } finally {
    etcd.close();
    // Only a clean stop writes everything to the database.
    await cluster.members[0]!.kill("SIGTERM");
    await cluster.stop();
  }
}

export async function saveSnapshot(cluster: RawCluster, workspace: Workspace): Promise<string> {
  const file = temporaryFile(workspace);
  await cluster.etcdctl(["snapshot", "save", file]);
  return file;
}

/** Restores a snapshot with etcdutl, and returns the data directory. */
export async function restored({ label, file }: Snapshot, workspace: Workspace): Promise<string> {
  const dataDir = temporaryFile(workspace);
  await createDataDir(label, [file, `--data-dir=${dataDir}`], workspace);
  return dataDir;
}

const databaseIn = (dataDir: string): string => join(dataDir, "member/snap/db");

async function check(one: Case, source: TestEtcd, binaries: TestEtcd, workspace: Workspace): Promise<void> {
  const [backup, data] = await createBackup(one, source, workspace);
  const present = await createPresentUsers(one, binaries, workspace);

  let snapshot = backup;
  if (one.isReplacedTwice) {
    const first = withAuthEnabled(await readAuthentication(backup.file), ["intermediate"]);
    snapshot = await replaceUsers(snapshot, first, workspace);
  }
  snapshot = await replaceUsers(snapshot, present.authentication, workspace);
  expect(await drill(snapshot, workspace)).toEqual({ revision: data.revision, keys: data.keys.length });
  await expectFileToHave(snapshot.file, { data, access: present.access });

  const dataDir = await restored(snapshot, workspace);
  const changed = await withEtcd(binaries, dataDir, async (etcd, cluster) => {
    expect(await readData(etcd), "lost write").toEqual(data);
    expect(await readAccess(etcd)).toEqual(present.access);
    if (present.access.isEnabled) await checkLogins(cluster, present, usersOf(one.inBackup));

    const access = await changeUsers(etcd, present.access);
    expect(await readAccess(etcd)).toEqual(access);
    // etcdutl checks that each page is either used or free. A defragmentation would hide a mistake.
    await unpack(await saveSnapshot(cluster, workspace), "the next backup", workspace);
    return { data: await readData(etcd), access };
  });
  await expectFileToHave(databaseIn(dataDir), changed);

  await withEtcd(binaries, dataDir, async (etcd) => {
    expect({ data: await readData(etcd), access: await readAccess(etcd) }, "lost write").toEqual(changed);
    await etcd.maintenance.defragment();
    expect({ data: await readData(etcd), access: await readAccess(etcd) }, "lost write").toEqual(changed);
  });
}

async function createBackup({ data, inBackup, form }: Case, source: TestEtcd, workspace: Workspace) {
  const dataDir = temporaryFile(workspace);
  const [file, shown] = await withEtcd(source, dataDir, async (etcd, cluster) => {
    await writeData(etcd, data);
    await writeAccess(etcd, inBackup);
    return [await saveSnapshot(cluster, workspace), await readData(etcd)] as const;
  });

  if (form === "database") copyFileSync(databaseIn(dataDir), file);
  if (form.startsWith("torn")) tearMetaPage(file, Number(form.at(-1)));
  const snapshot = await unpack(file, "the backup", workspace);
  return [form === "defragmented" ? await defragment(snapshot, workspace) : snapshot, shown] as const;
}

/**
 * Makes a meta page of a snapshot look like the newest, with a wrong root page and therefore a wrong checksum. The
 * other meta page of a snapshot has the same contents. The file's own checksum is removed.
 */
function tearMetaPage(file: string, page: number): void {
  const [pageSizeAt, rootPageAt, transactionAt] = [24, 32, 64];
  const bytes = readFileSync(file).subarray(0, -CHECKSUM_BYTES);
  const meta = bytes.subarray(page * bytes.readUInt32LE(pageSizeAt));
  meta.writeBigUInt64LE(1n, rootPageAt);
  meta.writeBigUInt64LE(2n ** 40n, transactionAt);
  writeFileSync(file, bytes);
}

/** Returns the users to write into the backup, what etcd must then show, and their passwords. */
async function createPresentUsers({ present, enablesAuth }: Case, binaries: TestEtcd, workspace: Workspace) {
  const [authentication, access] = await withEtcd(
    binaries,
    temporaryFile(workspace),
    async (etcd, cluster) => {
      await writeAccess(etcd, present);
      return [
        await readAuthentication(await saveSnapshot(cluster, workspace)),
        await readAccess(etcd),
      ] as const;
    },
  );
  const users = usersOf(present);
  if (present.isEnabled || !enablesAuth) return { authentication, access, users, replaced: [] };

  return {
    authentication: withAuthEnabled(authentication, MANAGED),
    access: {
      ...access,
      isEnabled: true,
      revision: access.revision + 2 * MANAGED.length,
      users: new Map([...access.users, ...MANAGED.map((name): [string, string[]] => [name, [ROOT]])]),
    },
    users: users.filter(({ name }) => !MANAGED.includes(name)),
    replaced: users.filter(({ name }) => MANAGED.includes(name)),
  };
}

/** Compares what our own readers find in a file with what etcd has shown. */
async function expectFileToHave(
  file: string,
  { data, access }: { readonly data: { readonly revision: number }; readonly access: ShownAccess },
): Promise<void> {
  // A new cluster is at revision 1, which is not in its database.
  expect((await lastRevision(file)) ?? 1).toBe(data.revision);
  expect(await lastRevision(file, "auth")).toBe(access.isEnabled ? access.revision : undefined);

  const { isEnabled, revision, users, roles } = await readAuthentication(file);
  expect({ isEnabled, revision, users: [...users].map(([name, user]) => [name, user.roles]).sort() }).toEqual(
    {
      isEnabled: access.isEnabled,
      revision: access.revision,
      users: [...access.users].sort(),
    },
  );
  expect([...roles.keys()].sort()).toEqual([...access.roles.keys()].sort());
}

/** Checks that the present passwords give exactly the present permissions, and that no other password works. */
async function checkLogins(
  { endpoints, tls }: RawCluster,
  { access, users, replaced }: Awaited<ReturnType<typeof createPresentUsers>>,
  inBackup: readonly User[],
): Promise<void> {
  /** Returns what a user may do with the guarded keys, or why the login has failed. */
  const tryLogin = ({ name, password = "" }: User) =>
    ClusterClient.with(
      { endpoints, tls, user: { name, password }, callTimeoutMs: TEST_MS },
      async ({ all }) => {
        const allowed: string[] = [];
        for (const [type, key] of ACTIONS) {
          const request = { key: Buffer.from(key) };
          const problem = await all[0]!
            .call<unknown>(({ kv }, call) =>
              type === "Read" ? kv.range(request, call) : kv.put(request, call),
            )
            .then(
              () => undefined,
              (error: unknown) => error as EndpointProblem,
            );
          if (problem === undefined) allowed.push(`${type} ${key}`);
          else if (problem.kind !== "permission-denied") return problem.message;
        }
        return allowed;
      },
    );

  const withPassword = (list: readonly User[]): User[] =>
    list.filter(({ password }) => password !== undefined);
  const some = (list: User[]): User[] => [...new Set([...list.slice(0, LOGINS - 2), ...list.slice(-2)])];
  for (const user of some(withPassword(users))) {
    expect(await tryLogin(user), user.name).toEqual(allowedActions(user.name, access));
  }

  const isGone = ({ name, password }: User): boolean =>
    !users.some((user) => user.name === name && user.password === password);
  for (const user of [...some(withPassword(inBackup).filter(isGone)), ...withPassword(replaced)]) {
    expect(await tryLogin(user), user.name).toEqual(expect.stringContaining("password"));
  }
}

const ACTIONS = ["Read", "Write"].flatMap((type) => GUARDED_KEYS.map((key) => [type, key] as const));

function allowedActions(name: string, { users, roles }: ShownAccess): string[] {
  const granted = users.get(name) ?? [];
  const permissions = granted.flatMap((role) => roles.get(role) ?? []);
  const isAllowed = ([action, key]: (typeof ACTIONS)[number]): boolean =>
    permissions.some(
      ({ type, start, end }) =>
        [action, "Readwrite"].includes(type) &&
        (key === start || (key > start && (key < end || end === OPEN_END))),
    );
  return ACTIONS.filter((one) => granted.includes(ROOT) || isAllowed(one)).map((one) => one.join(" "));
}

/** Adds and deletes users and roles, so that bbolt rewrites our pages. Returns what etcd must then show. */
async function changeUsers({ auth, kv }: Etcd3, before: ShownAccess): Promise<ShownAccess> {
  const deleted = [...before.users.keys()]
    .filter((name, index) => name !== ROOT && index % 3 === 0)
    .slice(-20);
  for (const name of deleted) await auth.userDelete({ name });
  await auth.roleAdd({ name: "added role" });
  await auth.userAdd({ name: "added user", password: "added" });
  await auth.userGrantRole({ user: "added user", role: "added role" });
  await kv.put({ key: Buffer.from("added key") });

  const users = new Map([...before.users].filter(([name]) => !deleted.includes(name)));
  return {
    ...before,
    revision: before.revision + deleted.length + 3,
    users: users.set("added user", ["added role"]),
    roles: new Map(before.roles).set("added role", []),
  };
}
