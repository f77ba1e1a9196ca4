/**
 * How etcd stores its users and roles, and whether authentication is enabled. The bbolt buckets are defined in
 * https://github.com/etcd-io/etcd/blob/release-3.6/server/storage/schema/bucket.go, and their messages in
 * https://github.com/etcd-io/etcd/blob/release-3.6/api/authpb/auth.proto.
 */
import { Reader, Writer } from "protobufjs/minimal";
import { ROOT } from "../access/users";
import { readBucket, type Entries } from "./database-format";

export interface User {
  /** Hash of the user's password; empty without a password. */
  readonly passwordHash: string;
  readonly roles: readonly string[];
}

type AuthBuckets = Readonly<Record<"auth" | "authUsers" | "authRoles", Entries>>;

export interface Authentication {
  readonly isEnabled: boolean;
  /** A counter that etcd raises with each change of a user or role. It is independent of the keys' revision. */
  readonly revision: number;
  readonly users: ReadonlyMap<string, User>;
  /** Maps each role's name to its encoded permissions, which are only compared for equality. */
  readonly roles: ReadonlyMap<string, string>;
  /** All of the above, as etcd stores it. */
  readonly buckets: AuthBuckets;
}

/** The protobuf tags of the message `User`. All its fields are length-delimited. */
const USER_TAGS = { name: 0x0a, password: 0x12, role: 0x1a, options: 0x22 };
/** The encoded message `UserAddOptions` with `no_password`. */
const NO_PASSWORD = Buffer.of(0x08, 1);
const REVISION_BYTES = 8;

export function authenticationOf({
  auth = new Map(),
  authUsers = new Map(),
  authRoles = new Map(),
}: Partial<AuthBuckets>): Authentication {
  const decodeAll = <T>(entries: Entries, decode: (value: Buffer) => T): Map<string, T> =>
    new Map([...entries].map(([key, value]) => [Buffer.from(key, "latin1").toString(), decode(value)]));
  const revision = auth.get("authRevision");
  return {
    isEnabled: auth.get("authEnabled")?.equals(Buffer.of(1)) === true,
    revision: revision?.length === REVISION_BYTES ? Number(revision.readBigUInt64BE()) : 1,
    users: decodeAll(authUsers, decodeUser),
    roles: decodeAll(authRoles, (value) => value.toString("hex")),
    buckets: { auth, authUsers, authRoles },
  };
}

/** Reads the users and roles of a database file. */
export async function readAuthentication(file: string): Promise<Authentication> {
  return authenticationOf({
    auth: await readBucket(file, "auth"),
    authUsers: await readBucket(file, "authUsers"),
    authRoles: await readBucket(file, "authRoles"),
  });
}

function decodeUser(value: Buffer): User {
  const fields: (readonly [number, string])[] = [];
  for (const reader = Reader.create(value); reader.pos < reader.len;) {
    fields.push([reader.uint32(), reader.string()]);
  }
  const field = (wanted: number): string[] => fields.flatMap(([tag, text]) => (tag === wanted ? text : []));
  return { passwordHash: field(USER_TAGS.password).join(), roles: field(USER_TAGS.role) };
}

/**
 * Returns `state` with authentication enabled. The users in `rootNames` get only the role root, and no password,
 * because without authentication, any client could have set one.
 */
export function withAuthEnabled(state: Authentication, rootNames: readonly string[]): Authentication {
  const authUsers = new Map(state.buckets.authUsers);
  for (const name of rootNames) {
    const user = Writer.create();
    user.uint32(USER_TAGS.name).string(name);
    user.uint32(USER_TAGS.role).string(ROOT);
    user.uint32(USER_TAGS.options).bytes(NO_PASSWORD);
    authUsers.set(name, Buffer.from(user.finish()));
  }

  // etcd would count the creation of each user, and the grant of its role.
  const revision = Buffer.alloc(REVISION_BYTES);
  revision.writeBigUInt64BE(BigInt.asUintN(64, BigInt(state.revision + 2 * rootNames.length)));
  const auth = new Map(state.buckets.auth).set("authEnabled", Buffer.of(1)).set("authRevision", revision);
  return authenticationOf({ ...state.buckets, auth, authUsers });
}
