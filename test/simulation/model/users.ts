/** The users of the model's clusters, in the format of etcd's database. */
import { Writer } from "protobufjs/minimal";
import { authenticationOf, withAuthEnabled, type Authentication } from "../../../lib/backups/auth-buckets";

export const NO_USERS = authenticationOf({});
/** What `up` gives a new cluster with authentication. */
export const CREATED_USERS = withAuthEnabled(NO_USERS, ["root", "operator"]);

/** Adds an application's user with a password that no backup has, or deletes that user. */
export function toggleUser({ buckets, revision }: Authentication): Authentication {
  const authUsers = new Map(buckets.authUsers);
  const user = Writer.create().uint32(0x0a).string("app").uint32(0x12).string(String(Date.now()));
  if (!authUsers.delete("app")) authUsers.set("app", Buffer.from(user.finish()));

  const next = Buffer.alloc(8);
  next.writeBigUInt64BE(BigInt(revision + 1));
  return authenticationOf({ ...buckets, authUsers, auth: new Map(buckets.auth).set("authRevision", next) });
}

export const enableAuth = (users: Authentication): Authentication =>
  users.isEnabled ? users : withAuthEnabled(users, ["root", "operator"]);

export const formatUsers = ({ isEnabled, revision, users }: Authentication): string =>
  `auth ${isEnabled ? "on" : "off"}, revision ${revision}, app: ${users.get("app")?.passwordHash ?? "none"}`;
