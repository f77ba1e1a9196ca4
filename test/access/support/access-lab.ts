/** A member with authentication, and what its users can really do. None of this uses `lib/access`. */
import type { Etcd3, IPermission, IRequestOp } from "etcd3";
import { ClusterClient } from "../../../lib/client";
import type { CertificateFiles } from "../../support/certificates";
import { defaultEtcd } from "../../support/etcd";
import { connect } from "../../support/load/etcd-connection";
import { RawCluster } from "../../support/raw-cluster";
import { TEST_MS } from "../../support/timeouts";

/** A request that a user can try. Only the role root allows `administer`. */
export type Request = `${"read" | "write"} ${string}` | "administer";

/** A change that an administrator makes with etcd's own API. Each one creates the user or role that it needs. */
export type HandChange =
  | { readonly kind: "grant role" | "revoke role"; readonly user: string; readonly role: string }
  | { readonly kind: "delete user"; readonly user: string }
  | { readonly kind: "delete role"; readonly role: string }
  | {
      readonly kind: "permit";
      readonly role: string;
      readonly type: "Read" | "Write" | "Readwrite";
      readonly range: readonly [key: string, end: string];
    };

export interface UserState {
  /** Undefined if the user does not exist. */
  readonly roles: readonly string[] | undefined;
  readonly allowed: readonly Request[];
}

const ADMINISTRATORS = ["root", "operator"];
const MARK = Buffer.from("/cdktf-etcd/open-watches");

export class AccessLab {
  private constructor(
    private readonly raw: RawCluster,
    /** The client for the code under test. */
    readonly client: ClusterClient,
    private readonly operator: Etcd3,
    private readonly users: ReadonlyMap<string, Etcd3>,
  ) {}

  /** @param names the clients that get a certificate, but no user */
  static async start(names: readonly string[]): Promise<AccessLab> {
    const raw = await RawCluster.start({ binaries: await defaultEtcd(), size: 1, tls: {} });
    const { clientAuthority, operator } = raw.secrets!;
    const open = (files: CertificateFiles): Etcd3 =>
      connect(raw.endpoints[0]!, { caFile: clientAuthority.caFile, ...files }, TEST_MS);

    const users = new Map<string, Etcd3>();
    for (const name of names) users.set(name, open(await clientAuthority.issue(name)));
    const client = ClusterClient.open({ endpoints: raw.endpoints, tls: raw.tls, callTimeoutMs: TEST_MS });
    const lab = new AccessLab(raw, client, open(operator), users);

    for (const user of ADMINISTRATORS) await lab.change({ kind: "grant role", user, role: "root" });
    await lab.operator.auth.authEnable();
    return lab;
  }

  /** Deletes all users and roles, other than those of the administrators. */
  async reset(): Promise<void> {
    const { auth } = this.operator;
    const { users, roles } = await this.names();
    for (const name of users) await auth.userDelete({ name });
    for (const role of roles) await auth.roleDelete({ role });
  }

  /** Returns the users and roles, other than those of the administrators. */
  async names(): Promise<{ users: string[]; roles: string[] }> {
    const { auth } = this.operator;
    const [{ users }, { roles }] = await Promise.all([auth.userList(), auth.roleList()]);
    const isOther = (name: string): boolean => !ADMINISTRATORS.includes(name);
    return { users: users.filter(isOther), roles: roles.filter(isOther) };
  }

  /** Returns the roles of a user, and those of the requests that their permissions cover. */
  async describe(name: string, requests: readonly Request[]): Promise<UserState> {
    const { auth } = this.operator;
    const { roles } = await auth.userGet({ name });
    if (roles.includes("root")) return { roles, allowed: requests };

    const responses = await Promise.all(roles.map((role) => auth.roleGet({ role })));
    const permissions = responses.flatMap(({ perm }) => perm);
    return { roles, allowed: requests.filter((request) => permissions.some((one) => covers(one, request))) };
  }

  /** Returns the counters that etcd raises with each change of a user or role, and with each write of a key. */
  async revisions(): Promise<{ auth: string; keys: string }> {
    const { authRevision, header } = await this.operator.auth.authStatus();
    return { auth: authRevision, keys: header.revision };
  }

  async hasMark(): Promise<boolean> {
    return (await this.operator.kv.range({ key: MARK })).kvs.length > 0;
  }

  async deleteMark(): Promise<void> {
    await this.operator.kv.deleteRange({ key: MARK });
  }

  /** Whether etcd allows a user all these requests. One transaction has all that are about keys. */
  async allows(name: string, requests: readonly Request[]): Promise<boolean> {
    const { kv, auth } = this.users.get(name)!;
    const success = requests.filter((request) => request !== "administer").map(operationOf);
    try {
      if (success.length > 0) await kv.txn({ success });
      if (requests.includes("administer")) await auth.userList();
      return true;
    } catch (error) {
      if (/permission denied|user name not found/.test(String(error))) return false;
      throw error;
    }
  }

  /** Returns those of the requests that etcd allows a user. */
  async allowed(name: string, requests: readonly Request[]): Promise<Request[]> {
    const answers = await Promise.all(requests.map((request) => this.allows(name, [request])));
    return requests.filter((_, index) => answers[index]);
  }

  async change(change: HandChange): Promise<void> {
    const { auth } = this.operator;
    switch (change.kind) {
      case "grant role":
        await unlessDone(auth.userAdd({ name: change.user, options: { no_password: true } }));
        await unlessDone(auth.roleAdd({ name: change.role }));
        return unlessDone(auth.userGrantRole({ user: change.user, role: change.role }));
      case "revoke role":
        return unlessDone(auth.userRevokeRole({ name: change.user, role: change.role }));
      case "delete user":
        return unlessDone(auth.userDelete({ name: change.user }));
      case "delete role":
        return unlessDone(auth.roleDelete({ role: change.role }));
      case "permit": {
        const [key, end] = change.range;
        const perm = { permType: change.type, key: Buffer.from(key), range_end: Buffer.from(end) };
        await unlessDone(auth.roleAdd({ name: change.role }));
        await auth.roleGrantPermission({ name: change.role, perm });
      }
    }
  }

  async stop(): Promise<void> {
    for (const etcd of [this.client, this.operator, ...this.users.values()]) etcd.close();
    await this.raw.stop();
  }
}

function covers({ permType, key: first, range_end }: IPermission, request: Request): boolean {
  const [verb, key] = request.split(" ");
  if (key === undefined || permType === (verb === "read" ? "Write" : "Read")) return false;

  const [start, end] = [String(first), String(range_end)];
  return end === "" ? key === start : key >= start && (end === "\0" || key < end);
}

function operationOf(request: Request): IRequestOp {
  const [verb, text = ""] = request.split(" ");
  const key = Buffer.from(text);
  return verb === "read" ? { request_range: { key } } : { request_put: { key } };
}

/** Ignores that a change is already in effect. */
async function unlessDone(change: Promise<unknown>): Promise<void> {
  try {
    await change;
  } catch (error) {
    if (!/already exists|name not found|not granted/.test(String(error))) throw error;
  }
}
