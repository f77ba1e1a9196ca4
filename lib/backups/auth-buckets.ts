/**
 * How etcd stores its users and roles, and whether authentication is enabled. The bbolt buckets are defined in
 * https://github.com/etcd-io/etcd/blob/release-3.6/server/storage/schema/bucket.go, and their messages in
 * https://github.com/etcd-io/etcd/blob/release-3.6/api/authpb/auth.proto.
 */
import { Reader, Writer } from "protobufjs/minimal";
import { ROOT } from "../access/users";
import { ExternalError } from "../common/errors";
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

/**
 * Reads the users and roles of a database file. Damage must show here, because a restore may write them into a backup.
 *
 * @throws {ExternalError} if they are damaged
 */
export async function readAuthentication(file: string): Promise<Authentication> {
  const read = (name: keyof AuthBuckets): Promise<Entries> => readBucket(file, name, { isRequired: true });
  try {
    const authRoles = await read("authRoles");
    for (const role of authRoles.values()) fieldsOf(role);
    return authenticationOf({ auth: await read("auth"), authUsers: await read("authUsers"), authRoles });
  } catch (cause) {
    if (!(cause instanceof RangeError)) throw cause;
    throw new ExternalError(`cannot read the users and roles: ${cause.message}`, { cause });
  }
}

/**
 * Returns the tags and values of a protobuf message whose fields are all length-delimited.
 *
 * @throws {RangeError} if the message is damaged
 */
function fieldsOf(message: Buffer): (readonly [number, Uint8Array])[] {
  const fields: (readonly [number, Uint8Array])[] = [];
  for (const reader = Reader.create(message); reader.pos < reader.len;) {
    // Unlike `string`, `bytes` does not accept a length beyond the end.
    fields.push([reader.uint32(), reader.bytes()]);
  }
  return fields;
}

function decodeUser(value: Buffer): User {
  const fields = fieldsOf(value);
  const field = (wanted: number): string[] =>
    fields.flatMap(([tag, bytes]) => (tag === wanted ? Buffer.from(bytes).toString() : []));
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
    authUsers.set(Buffer.from(name).toString("latin1"), Buffer.from(user.finish()));
  }

  // etcd would count the creation of each user, and the grant of its role.
  const revision = Buffer.alloc(REVISION_BYTES);
  revision.writeBigUInt64BE(BigInt.asUintN(64, BigInt(state.revision + 2 * rootNames.length)));
  const auth = new Map(state.buckets.auth).set("authEnabled", Buffer.of(1)).set("authRevision", revision);
  return authenticationOf({ ...state.buckets, auth, authUsers });
}
