import type { UserCredentials } from "../../../../lib/client";
import type { TestEtcd } from "../../../support/etcd";
import { cutOffFromClients, cutOffFromPeers, groupOf } from "../../../support/network/packet-filter";
import { RawCluster, type RawMember } from "../../../support/raw-cluster";
import { Recorder } from "../../support/recorder";
import { ClientProcess } from "./client-process";
import type { Connection } from "./protocol";

export type Transport = "plain text" | "mTLS";

/** Prefix of all keys: that of microLayout(). */
export const prefix = "/micro/";

/**
 * The user with all permissions, once authentication is enabled. With mTLS, this is the name in the operator's
 * certificate.
 */
export const root: UserCredentials = { name: "root", password: "root's own" };

/** Shorter than the interval between two renewals of a lease, so that tokens keep expiring. */
const tokenTtlSeconds = 1;

/** A cluster of three members, in which tests cause faults, and a recorder of its history. */
export class Testbed {
  /** Returns a log of the current workload, for the error message of a failed test. */
  log = (): string => "";

  private readonly partitions = new Set<() => Promise<void>>();
  private readonly clients = new Set<ClientProcess>();
  /** Started in advance, because that takes a while. */
  private nextClient: ClientProcess | undefined;

  private constructor(
    readonly transport: Transport,
    readonly binaries: TestEtcd,
    readonly cluster: RawCluster,
    readonly recorder: Recorder,
  ) {}

  static async prepare(transport: Transport, binaries: TestEtcd): Promise<Testbed> {
    const cluster = await RawCluster.start({
      binaries,
      groupOf,
      flags: [`--auth-token-ttl=${tokenTtlSeconds}`],
      ...(transport === "mTLS" ? { tls: { operator: root.name } } : {}),
    });
    const recorder = new Recorder(
      prefix,
      cluster.endpoints.map((endpoint) => ({
        program: binaries.etcdctl,
        args: [`--endpoints=${endpoint}`, ...userOf(cluster)],
        env: cluster.etcdctlEnvironment,
      })),
    );
    return new Testbed(transport, binaries, cluster, recorder);
  }

  async remove(): Promise<void> {
    await this.repair();
    this.recorder.stop();
    const all = [...this.clients, this.nextClient].filter((client) => client !== undefined);
    await Promise.all(all.map((client) => client.stop()));
    await this.cluster.stop();
  }

  /** The process for all registrations and watchers that do not need their own. It is never killed. */
  get sharedClient(): ClientProcess {
    this.firstClient ??= this.startClient();
    return this.firstClient;
  }
  private firstClient: ClientProcess | undefined;

  get members(): readonly RawMember[] {
    return this.cluster.members;
  }

  /** Resumes, starts and reconnects all members. */
  async repair(): Promise<void> {
    await Promise.all(Array.from(this.partitions, (repair) => repair()));
    for (const member of this.members) {
      member.thaw();
      if (!member.isRunning) member.start();
    }
    await Promise.all(this.members.map((member) => member.ready()));
  }

  async cutOffFromPeers(member: RawMember): Promise<void> {
    const allPeerUrls = this.members.map(({ peerUrl }) => peerUrl);
    this.partitions.add(this.once(await cutOffFromPeers(member, allPeerUrls)));
  }

  async cutOffFromClients(member: RawMember): Promise<void> {
    this.partitions.add(this.once(await cutOffFromClients(member)));
  }

  private once(repair: () => Promise<void>): () => Promise<void> {
    const action = async (): Promise<void> => {
      this.partitions.delete(action);
      await repair();
    };
    return action;
  }

  connection(user: UserCredentials | undefined): Connection {
    const { endpoints, tls } = this.cluster;
    const text = (pem: Buffer | undefined): string => pem?.toString() ?? "";
    return { endpoints, user, tls: tls && { ca: text(tls.ca), cert: text(tls.cert), key: text(tls.key) } };
  }

  startClient(): ClientProcess {
    const client = this.nextClient ?? new ClientProcess();
    this.clients.add(client);
    this.nextClient = new ClientProcess();
    return client;
  }

  async stopClient(client: ClientProcess): Promise<void> {
    this.clients.delete(client);
    await client.stop();
  }

  /** Uses only members that respond. */
  etcdctl(...args: string[]): Promise<string> {
    return this.cluster.etcdctl([...args, ...userOf(this.cluster)]);
  }

  async makeLeader(member: RawMember): Promise<void> {
    const leader = await this.cluster.leader();
    if (leader === member.name) return;
    const { endpoint } = this.cluster.member(leader);
    const list = await this.etcdctl("member", "list");
    const id =
      list
        .split("\n")
        .find((line) => line.includes(` ${member.name},`))
        ?.split(",")[0] ?? "";
    await this.etcdctl("move-leader", id, `--endpoints=${endpoint}`);
    await Promise.all(this.members.map((each) => each.ready()));
  }
}

/** etcd ignores the user before authentication is enabled. */
function userOf({ tls }: RawCluster): string[] {
  return tls === undefined ? [`--user=${root.name}:${root.password}`] : [];
}
