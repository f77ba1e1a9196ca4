/** Users that an administrator creates with etcdctl, instead of declaring them in `clients`. */

export interface ManualUser {
  /** Key prefixes as etcdctl takes them: the empty one covers all keys. */
  readonly readWrite?: readonly string[];
  readonly read?: readonly string[];
  readonly root?: boolean;
  /** @default - the user logs in with its certificate */
  readonly password?: string;
}

/** Returns the arguments of the etcdctl commands that create a user. Its prefixes go into a role of the same name. */
export function userCommands(name: string, user: ManualUser): string[][] {
  const { readWrite = [], read = [], root = false, password } = user;
  const add = [
    "user",
    "add",
    ...(password === undefined ? [name, "--no-password"] : [`${name}:${password}`]),
  ];
  if (root) return [add, ["user", "grant-role", name, "root"]];

  return [
    ["role", "add", name],
    ...readWrite.map((prefix) => ["role", "grant-permission", name, "readwrite", prefix, "--prefix"]),
    ...read.map((prefix) => ["role", "grant-permission", name, "read", prefix, "--prefix"]),
    add,
    ["user", "grant-role", name, name],
  ];
}
