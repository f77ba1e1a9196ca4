/** Generates keys, leases and users, writes them through etcd's API, and reads them back the same way. */
import type { Etcd3 } from "etcd3";
import fc from "fast-check";
import { ROOT } from "../../../lib/access/users";

const ROOT_PASSWORD = "password of root";
/** Permissions start and end at these keys. */
export const GUARDED_KEYS = ["a", "b", "c", "d"] as const;
/** The end of a range that includes all later keys. */
export const OPEN_END = "\0";
const AT_ONCE = 50;

export interface Data {
  readonly leases: readonly { readonly id: bigint; readonly ttl: number }[];
  /** A write without a value is a deletion. `lease` is an index in `leases`. */
  readonly writes: readonly { readonly key: string; readonly value?: string; readonly lease?: number }[];
  /** Number of additional keys of 1 kB, which give the database branch pages. */
  readonly filler: number;
  /** Whether the history is compacted before the writes, which leaves free pages. */
  readonly isCompacted: boolean;
}

export interface User {
  readonly name: string;
  readonly password?: string;
  /** Indexes in `Access.roles`. */
  readonly roles: readonly number[];
}

interface Permission {
  readonly permType: "Read" | "Write" | "Readwrite";
  readonly range: readonly [string, string];
}

export interface Access {
  /** If it is, there is also the user root. */
  readonly isEnabled: boolean;
  readonly roles: readonly { readonly name: string; readonly permissions: readonly Permission[] }[];
  readonly users: readonly User[];
  /** Number of additional users with plain names. A count keeps the report of a failure short. */
  readonly moreUsers: number;
}

/** The order of some of these differs between UTF-8 and UTF-16, and the longest needs more than a page. */
export const ODD_NAMES = ["operator", " ", "a\0b", "__proto__", "ÿ", "\uffee", "😀", "n".repeat(5000)];
const names = fc
  .oneof(fc.constantFrom(...ODD_NAMES), fc.string({ unit: "binary", minLength: 1 }))
  .filter((name) => name !== ROOT);
const keys = fc.oneof(fc.constantFrom(...GUARDED_KEYS), names);

export const anyData: fc.Arbitrary<Data> = fc.record({
  leases: fc.uniqueArray(
    fc.record({ id: fc.bigInt(1n, 2n ** 63n - 1n), ttl: fc.integer({ min: 3600, max: 1e9 }) }),
    { selector: ({ id }) => id },
  ),
  writes: fc.array(
    fc.record(
      { key: keys, value: fc.string({ unit: "binary" }), lease: fc.nat(9) },
      { requiredKeys: ["key"] },
    ),
    { maxLength: 30, size: "max" },
  ),
  filler: fc.constantFrom(0, 5, 300),
  isCompacted: fc.boolean(),
});

const permissions = fc.record<Permission>({
  permType: fc.constantFrom("Read", "Write", "Readwrite"),
  range: fc.constantFrom(["a", ""], ["c", ""], ["a", "c"], ["b", "d"], ["c", OPEN_END], ["ÿ", "😀"]),
});

export function anyAccess(maxMoreUsers: number): fc.Arbitrary<Access> {
  const byName = { selector: ({ name }: { readonly name: string }) => name };
  const role = fc.record({ name: names, permissions: fc.array(permissions, { maxLength: 4 }) });
  const password = fc.string({ unit: "binary", minLength: 1 });
  const user = fc.record(
    { name: names, password, roles: fc.uniqueArray(fc.nat(11)) },
    { requiredKeys: ["name", "roles"] },
  );
  return fc.record({
    isEnabled: fc.boolean(),
    roles: fc.uniqueArray(role, byName),
    users: fc.uniqueArray(user, byName),
    moreUsers: fc.oneof(fc.constant(0), fc.nat(maxMoreUsers)),
  });
}

/** Returns all users of `access`. Few of the additional ones have a password or a role, because both take time. */
export function usersOf({ isEnabled, users, moreUsers }: Access): User[] {
  const more = Array.from({ length: moreUsers }, (_, index): User => {
    const name = `application-${index}`;
    return index % 25 === 0 ? { name, password: `secret-${index}`, roles: [0, 1] } : { name, roles: [] };
  });
  return [...users, ...more, ...(isEnabled ? [{ name: ROOT, password: ROOT_PASSWORD, roles: [] }] : [])];
}

async function mapInBatches<T, R>(items: readonly T[], map: (item: T) => Promise<R>): Promise<R[]> {
  const results: R[] = [];
  for (let start = 0; start < items.length; start += AT_ONCE) {
    results.push(...(await Promise.all(items.slice(start, start + AT_ONCE).map(map))));
  }
  return results;
}

export async function writeData({ kv, leaseClient }: Etcd3, data: Data): Promise<void> {
  const { leases, writes, filler, isCompacted } = data;
  const indexes = Array.from({ length: filler }, (_, index) => index);
  const puts = await mapInBatches(indexes, (index) =>
    kv.put({ key: Buffer.from(`/filler/${index % 100}`), value: Buffer.alloc(1000, index) }),
  );
  const revision = Math.max(...puts.map(({ header }) => Number(header.revision)));
  if (isCompacted && filler > 0) await kv.compact({ revision, physical: true });

  await mapInBatches(leases, ({ id, ttl }) => leaseClient.leaseGrant({ ID: String(id), TTL: ttl }));
  for (const { key, value, lease = -1 } of writes) {
    const target = { key: Buffer.from(key) };
    if (value === undefined) await kv.deleteRange(target);
    else await kv.put({ ...target, value: Buffer.from(value), lease: String(leases[lease]?.id ?? 0) });
  }
}

export async function writeAccess({ auth }: Etcd3, access: Access): Promise<void> {
  // Each change makes etcd read all users again, so concurrent ones would time out on a busy machine.
  for (const { name, permissions } of access.roles) {
    await auth.roleAdd({ name });
    for (const { permType, range } of permissions) {
      const perm = { permType, key: Buffer.from(range[0]), range_end: Buffer.from(range[1]) };
      await auth.roleGrantPermission({ name, perm });
    }
  }
  for (const { name, password, roles } of usersOf(access)) {
    await auth.userAdd(
      password === undefined ? { name, options: { no_password: true } } : { name, password },
    );
    for (const role of roles.flatMap((index) => access.roles[index] ?? [])) {
      await auth.userGrantRole({ user: name, role: role.name });
    }
  }

  if (!access.isEnabled) return;
  await auth.userGrantRole({ user: ROOT, role: ROOT });
  await auth.authEnable();
}

/** Reads the keys, their state one revision earlier, and the leases. */
export async function readData({ kv, leaseClient }: Etcd3) {
  const readKeys = async (revision: number) => {
    const { kvs } = await kv.range({ key: Buffer.of(0), range_end: Buffer.of(0), revision });
    return kvs.map((entry) => ({ ...entry, key: entry.key.toString(), value: entry.value.toString() }));
  };
  const revision = Number((await kv.range({ key: Buffer.of(0) })).header.revision);
  const earlier = await readKeys(revision - 1).catch((error: unknown) => {
    if (!String(error).includes("compacted")) throw error;
    return "compacted";
  });

  const ids = (await leaseClient.leaseLeases()).leases.map(({ ID }) => ID).sort();
  const leases = await mapInBatches(ids, async (ID) => {
    const { grantedTTL, keys } = await leaseClient.leaseTimeToLive({ ID, keys: true });
    return { ID, grantedTTL, keys: keys.map(String).sort() };
  });
  return { revision, keys: await readKeys(revision), earlier, leases };
}

export type ShownAccess = Awaited<ReturnType<typeof readAccess>>;

/** Reads the users with their roles, and the roles with their permissions. */
export async function readAccess({ auth }: Etcd3) {
  const { enabled, authRevision } = await auth.authStatus();
  const users = await mapInBatches(
    (await auth.userList()).users,
    async (name) => [name, (await auth.userGet({ name })).roles] as const,
  );
  const roles = await mapInBatches((await auth.roleList()).roles, async (role) => {
    const granted = (await auth.roleGet({ role })).perm.map(({ permType, key, range_end }) => ({
      type: permType,
      start: String(key),
      end: String(range_end),
    }));
    return [role, granted] as const;
  });
  return { isEnabled: enabled, revision: Number(authRevision), users: new Map(users), roles: new Map(roles) };
}
