/**
 * etcd clusters on loopback addresses for tests. They are started with command line flags and do not use our own code.
 */
import { execFile } from "node:child_process";
import { copyFile, readFile, rm } from "node:fs/promises";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";
import type { TlsOptions } from "../../lib/verification";
import { TestAuthority, type CertificateFiles } from "./certificates";
import { ENDPOINT_STATUS, parseEndpointStatus, type MemberStatus } from "./endpoint-status";
import type { TestEtcd } from "./etcd";
import { freePorts } from "./free-ports";
import { DATA_DIR, POLL_MS, RawMember, START_DEADLINE_MS, type MemberCertificates } from "./raw-member";
import { temporaryFolder } from "./temporary-folder";

export { RawMember, type MemberCertificates } from "./raw-member";

export interface RawClusterOptions {
  readonly binaries: TestEtcd;
  /** @default 3 */
  readonly size?: number;
  /** Additional flags for all members, e.g. `--quota-backend-bytes=…`. */
  readonly flags?: readonly string[];
  /** Names are `<prefix>-1`, `<prefix>-2`…. @default "etcd" */
  readonly namePrefix?: string;
  /** @default - plain text */
  readonly tls?: RawClusterTls | undefined;
  /** Group of a member's process, to identify its packets; needs root. @default - that of the test */
  readonly groupOf?: (name: string) => number | undefined;
  /** Additional flags for a single member. They override the others. */
  readonly flagsOf?: (member: { readonly name: string; readonly endpoint: string }) => readonly string[];
  /** @default - `etcd` of `binaries` */
  readonly binaryOf?: (name: string) => string;
  /** Peer URL to advertise for a member that listens on `url`, e.g. of a proxy. @default - `url` */
  readonly advertisePeer?: (url: string) => Promise<string>;
}

/** Options for TLS. `{}` is mutual TLS with valid certificates. */
export interface RawClusterTls {
  /** CA for clients and the members' server certificates. @default - a new one */
  readonly clientAuthority?: TestAuthority;
  /** CA for peers. @default - a new one */
  readonly peerAuthority?: TestAuthority;
  /** Whether clients need a certificate. @default true */
  readonly clientCertAuth?: boolean;
  /** Whether peers need one. @default true */
  readonly peerCertAuth?: boolean;
  /** Common name of the operator's certificate, which is the user name in etcd. @default "operator" */
  readonly operator?: string;
}

/** CAs and certificates of a cluster with TLS. */
interface RawClusterSecrets {
  readonly clientAuthority: TestAuthority;
  readonly peerAuthority: TestAuthority;
  readonly operator: CertificateFiles;
}

export class RawCluster {
  private constructor(
    readonly members: readonly RawMember[],
    private readonly binaries: TestEtcd,
    private readonly folder: string,
    /** TLS options for `verify`; `undefined` without TLS. */
    readonly tls: TlsOptions | undefined,
    /** `undefined` without TLS. */
    readonly secrets: RawClusterSecrets | undefined,
    private readonly tlsFlags: TlsFlags | undefined,
  ) {}

  /** Starts the members and waits until all are ready. Stops them if this fails. */
  static async start(options: RawClusterOptions): Promise<RawCluster> {
    const { binaries, size = 3, flags = [], namePrefix = "etcd" } = options;
    const folder = temporaryFolder("test");
    const secrets = options.tls === undefined ? undefined : await secretsIn(folder, options.tls);
    const tls = secrets === undefined ? undefined : await tlsOptions(secrets);
    const tlsFlags = secrets === undefined ? undefined : new TlsFlags(folder, secrets, options.tls ?? {});
    const ports = await freePorts(2 * size);
    const scheme = secrets === undefined ? "http" : "https";
    const url = (index: number): string => `${scheme}://127.0.0.1:${ports[index]}`;
    const names = Array.from({ length: size }, (_, index) => `${namePrefix}-${index + 1}`);
    const listenUrls = names.map((_, index) => url(size + index));
    const { advertisePeer = (listenUrl: string) => Promise.resolve(listenUrl) } = options;
    const peerUrls = await Promise.all(listenUrls.map(advertisePeer));
    const initialCluster = names.map((name, index) => `${name}=${peerUrls[index]}`).join(",");
    const members = await Promise.all(
      names.map(async (name, index) => {
        const certificates = await tlsFlags?.issue(name);
        const [endpoint, peerUrl] = [url(index), peerUrls[index]!];
        const flagsOfMember = memberFlags(name, endpoint, listenUrls[index]!, join(folder, name));
        const joining = [
          `--initial-advertise-peer-urls=${peerUrl}`,
          `--initial-cluster=${initialCluster}`,
          `--initial-cluster-token=${folder}`,
        ];
        const ofTls = certificates === undefined ? [] : (tlsFlags?.of(certificates) ?? []);
        const own = options.flagsOf?.({ name, endpoint }) ?? [];
        const args = [...flagsOfMember, ...joining, ...ofTls, ...flags, ...own];
        const group = options.groupOf?.(name);
        const binary = options.binaryOf?.(name) ?? binaries.etcd;
        return new RawMember(name, endpoint, peerUrl, binary, args, tls, certificates, group);
      }),
    );
    const cluster = new RawCluster(members, binaries, folder, tls, secrets, tlsFlags);
    try {
      members.forEach((member) => member.start());
      await Promise.all(members.map((member) => member.ready()));
      return cluster;
    } catch (error) {
      await cluster.stop();
      throw error;
    }
  }

  member(name: string): RawMember {
    const member = this.members.find((candidate) => candidate.name === name);
    if (member === undefined) throw new Error(`member ${name} not found`);
    return member;
  }

  get endpoints(): string[] {
    return this.members.map(({ endpoint }) => endpoint);
  }

  /** The expectation for `verify`. */
  get expectation(): { members: { name: string; endpoint: string; peerUrls: string[] }[]; release: string } {
    const members = this.members.map(({ name, endpoint, peerUrl }) => ({
      name,
      endpoint,
      peerUrls: [peerUrl],
    }));
    return { members, release: this.binaries.release };
  }

  /** Returns the name of the leader. */
  async leader(): Promise<string> {
    for (const member of this.members) if ((await this.statusOf(member)).isLeader) return member.name;
    throw new Error("no member is leader");
  }

  async statusOf({ endpoint }: RawMember): Promise<MemberStatus> {
    const [status] = parseEndpointStatus(await this.etcdctl([...ENDPOINT_STATUS, `--endpoints=${endpoint}`]));
    return status!;
  }

  /** Starts a learner. It is not in `members`, but is stopped with them. */
  async addLearner(name: string): Promise<RawMember> {
    const [clientPort, peerPort] = await freePorts(2);
    const scheme = this.tls === undefined ? "http" : "https";
    const peerUrl = `${scheme}://127.0.0.1:${peerPort}`;
    await this.addMember([name, "--learner", `--peer-urls=${peerUrl}`]);
    const initialCluster = [
      ...this.members.map((member) => `${member.name}=${member.peerUrl}`),
      `${name}=${peerUrl}`,
    ];
    const endpoint = `${scheme}://127.0.0.1:${clientPort}`;
    const certificates = await this.tlsFlags?.issue(name);
    const args = [
      ...memberFlags(name, endpoint, peerUrl, join(this.folder, name)),
      `--initial-cluster=${initialCluster.join(",")}`,
      "--initial-cluster-state=existing",
      ...(certificates === undefined ? [] : (this.tlsFlags?.of(certificates) ?? [])),
    ];
    const learner = new RawMember(name, endpoint, peerUrl, this.binaries.etcd, args, this.tls, certificates);
    this.others.push(learner);
    learner.start();
    await learner.ready();
    return learner;
  }
  private readonly others: RawMember[] = [];

  /**
   * etcd accepts new members only after all members have been connected for 5 s (HealthInterval in
   * server/etcdserver/server.go).
   */
  private async addMember(args: readonly string[]): Promise<void> {
    const until = Date.now() + START_DEADLINE_MS;
    for (;;) {
      try {
        await this.etcdctl(["member", "add", ...args]);
        return;
      } catch (error) {
        if (Date.now() > until || !String(error).includes("unhealthy cluster")) throw error;
        await sleep(POLL_MS);
      }
    }
  }

  /**
   * Runs etcdctl with the endpoints of all members, unless `args` contain others.
   *
   * @param client certificate. By default, the operator's
   */
  async etcdctl(args: readonly string[], client?: CertificateFiles): Promise<string> {
    const endpoints = args.some((arg) => arg.startsWith("--endpoints"))
      ? []
      : [`--endpoints=${this.endpoints.join(",")}`];
    const { stdout } = await promisify(execFile)(this.binaries.etcdctl, [...args, ...endpoints], {
      env: {
        ...this.etcdctlEnvironment,
        ...(client && { ETCDCTL_CERT: client.certFile, ETCDCTL_KEY: client.keyFile }),
      },
    });
    return stdout;
  }

  /** Options of etcdctl for TLS. */
  get etcdctlEnvironment(): Readonly<Record<string, string | undefined>> {
    const own = { PATH: process.env["PATH"] };
    if (this.secrets === undefined) return own;
    const { clientAuthority, operator } = this.secrets;
    return {
      ...own,
      ETCDCTL_CACERT: clientAuthority.caFile,
      ETCDCTL_CERT: operator.certFile,
      ETCDCTL_KEY: operator.keyFile,
    };
  }

  /** Options of cdktf-etcd for this cluster, with the operator's certificate. */
  get cliOptions(): string[] {
    const endpoints = ["--endpoints", this.endpoints.join(",")];
    if (this.secrets === undefined) return endpoints;
    const { clientAuthority, operator } = this.secrets;
    const { certFile, keyFile } = operator;
    return [...endpoints, "--cacert", clientAuthority.caFile, "--cert", certFile, "--key", keyFile];
  }

  async stop(): Promise<void> {
    await Promise.all([...this.members, ...this.others].map((member) => member.kill()));
    await rm(this.folder, { recursive: true, force: true });
  }
}

function memberFlags(name: string, endpoint: string, peerUrl: string, dataDir: string): string[] {
  return [
    `--name=${name}`,
    `${DATA_DIR}${dataDir}`,
    `--listen-client-urls=${endpoint}`,
    `--advertise-client-urls=${endpoint}`,
    `--listen-peer-urls=${peerUrl}`,
    `--initial-advertise-peer-urls=${peerUrl}`,
    "--log-level=warn",
    // The disk of a test machine can stop for seconds. Data that a killed process has written is not lost.
    "--unsafe-no-fsync",
    // With the default cost, checking a password can take seconds on a busy machine.
    "--bcrypt-cost=4",
  ];
}

/** Creates the members' certificates, and returns the flags for them. */
class TlsFlags {
  constructor(
    private readonly folder: string,
    private readonly secrets: RawClusterSecrets,
    private readonly options: RawClusterTls,
  ) {}

  /** Each member has its own copies, which tests can overwrite. */
  async issue(name: string): Promise<MemberCertificates> {
    const { clientAuthority, peerAuthority } = this.secrets;
    const [client, peer] = await Promise.all([
      clientAuthority.issue(`${name}-client`, { commonName: name }),
      peerAuthority.issue(`${name}-peer`, { commonName: name }),
    ]);
    const own = async (files: CertificateFiles, use: string): Promise<CertificateFiles> => {
      const certFile = join(this.folder, `${name}-${use}.crt`);
      const keyFile = join(this.folder, `${name}-${use}.key`);
      await copyFile(files.certFile, certFile);
      await copyFile(files.keyFile, keyFile);
      return { certFile, keyFile };
    };
    return { client: await own(client, "client"), peer: await own(peer, "peer") };
  }

  of({ client, peer }: MemberCertificates): string[] {
    const { clientAuthority, peerAuthority } = this.secrets;
    // With a CA for clients, etcd requires client certificates even without --client-cert-auth.
    const { clientCertAuth = true, peerCertAuth = true } = this.options;
    return [
      `--cert-file=${client.certFile}`,
      `--key-file=${client.keyFile}`,
      ...(clientCertAuth ? ["--client-cert-auth", `--trusted-ca-file=${clientAuthority.caFile}`] : []),
      `--peer-cert-file=${peer.certFile}`,
      `--peer-key-file=${peer.keyFile}`,
      ...(peerCertAuth ? ["--peer-client-cert-auth", `--peer-trusted-ca-file=${peerAuthority.caFile}`] : []),
    ];
  }
}

async function secretsIn(folder: string, tls: RawClusterTls): Promise<RawClusterSecrets> {
  const clientAuthority =
    tls.clientAuthority ?? (await TestAuthority.create(join(folder, "client-ca"), "client CA"));
  const peerAuthority = tls.peerAuthority ?? (await TestAuthority.create(join(folder, "peer-ca"), "peer CA"));
  return {
    clientAuthority,
    peerAuthority,
    operator: await clientAuthority.issue(tls.operator ?? "operator"),
  };
}

async function tlsOptions({
  clientAuthority,
  peerAuthority,
  operator,
}: RawClusterSecrets): Promise<TlsOptions> {
  return {
    ca: await readFile(clientAuthority.caFile),
    cert: await readFile(operator.certFile),
    key: await readFile(operator.keyFile),
    peerCa: await readFile(peerAuthority.caFile),
  };
}
