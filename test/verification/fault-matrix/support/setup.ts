import { once } from "node:events";
import { copyFile, mkdir, rm } from "node:fs/promises";
import { connect } from "node:net";
import { join } from "node:path";
import { expect, vi } from "vitest";
import {
  verify,
  type ClusterExpectation,
  type TlsOptions,
  type VerificationReport,
} from "../../../../lib/verification";
import type { CertificateFiles } from "../../../support/certificates";
import type { TestEtcd } from "../../../support/etcd";
import { groupOf } from "../../../support/network/packet-filter";
import {
  RawCluster,
  type MemberCertificates,
  type RawClusterOptions,
  type RawMember,
} from "../../../support/raw-cluster";
import { temporaryFolder } from "../../../support/temporary-folder";
import {
  describeFindings,
  matches,
  reportedFindings,
  type ExpectedFinding,
  type VerifyOverrides,
} from "./findings";

export type Transport = "plain text" | "mTLS";

/** Shorter than the default, because many faults cause a timeout. */
export const callTimeoutMs = 1500;

/** Small, so that tests can fill it. Databases with the same keys can differ by a megabyte. */
export const quotaBytes = 16 * 2 ** 20;

/** Time for the cluster to recover from any fault. */
const RECOVERY_TIMEOUT_MS = 20_000;

/** Findings that are also allowed for a healthy cluster. */
export const ALLOWED_WHEN_HEALTHY: readonly ExpectedFinding[] = [
  // The disk of a test machine may be slow.
  { check: "disk-latency", outcome: "warned", reason: /recommended: below/ },
];

/** A cluster of three members for injecting faults, one after another. */
export class FaultSetup {
  private constructor(
    readonly transport: Transport,
    readonly binaries: TestEtcd,
    readonly cluster: RawCluster,
    /** Folder for temporary files. */
    readonly folder: string,
  ) {}

  static async prepare(transport: Transport, binaries: TestEtcd): Promise<FaultSetup> {
    const folder = temporaryFolder("faults");
    const cluster = await RawCluster.start({
      binaries,
      groupOf,
      flags: [`--quota-backend-bytes=${quotaBytes}`],
      ...(transport === "mTLS" ? { tls: {} } : {}),
    });
    return new FaultSetup(transport, binaries, cluster, folder);
  }

  async remove(): Promise<void> {
    await this.cluster.stop();
    await rm(this.folder, { recursive: true, force: true });
  }

  get isTls(): boolean {
    return this.transport === "mTLS";
  }

  get tls(): TlsOptions | undefined {
    return this.cluster.tls;
  }

  get expectation(): ClusterExpectation {
    return this.cluster.expectation;
  }

  get secrets(): NonNullable<RawCluster["secrets"]> {
    if (this.cluster.secrets === undefined) throw new Error("the cluster does not use TLS");
    return this.cluster.secrets;
  }

  verify({
    endpoints,
    expectation = this.expectation,
    ...otherwise
  }: VerifyOverrides = {}): Promise<VerificationReport> {
    const cluster = endpoints === undefined ? { expectation } : { endpoints };
    return verify({ tls: this.tls, callTimeoutMs, ...otherwise, ...cluster });
  }

  async leader(): Promise<RawMember> {
    return this.cluster.member(await this.cluster.leader());
  }

  async followers(): Promise<[RawMember, RawMember]> {
    const leader = await this.cluster.leader();
    const [first, second] = this.cluster.members.filter(({ name }) => name !== leader);
    if (first === undefined || second === undefined)
      throw new Error("the cluster does not have two followers");
    return [first, second];
  }

  /** Waits until these members have elected one of them as the leader. */
  async waitForLeader(among: readonly RawMember[]): Promise<void> {
    await vi.waitFor(
      async () => {
        const rows = await Promise.all(among.map((member) => this.cluster.statusOf(member)));
        expect(rows.filter(({ isLeader }) => isLeader)).toHaveLength(1);
        expect(rows.flatMap(({ errors }) => errors)).toEqual([]);
        expect(new Set(rows.map(({ raftTerm }) => raftTerm)).size).toBe(1);
      },
      { timeout: RECOVERY_TIMEOUT_MS, interval: 50 },
    );
  }

  /** Waits until this member reports that there is no leader. */
  async waitForNoLeader(member: RawMember): Promise<void> {
    await vi.waitFor(
      async () => expect((await this.cluster.statusOf(member)).errors.join()).toContain("no leader"),
      { timeout: RECOVERY_TIMEOUT_MS, interval: 50 },
    );
  }

  /** Waits until the member accepts connections on its client port. */
  async waitForPort({ endpoint }: RawMember): Promise<void> {
    const { hostname, port } = new URL(endpoint);
    await vi.waitFor(
      async () => {
        const socket = connect(Number(port), hostname);
        try {
          await once(socket, "connect");
        } finally {
          socket.destroy();
        }
      },
      { timeout: RECOVERY_TIMEOUT_MS, interval: 50 },
    );
  }

  /** Starts another cluster with the same transport. The caller must stop it. */
  startCluster(options: Partial<RawClusterOptions> = {}): Promise<RawCluster> {
    return RawCluster.start({ binaries: this.binaries, ...(this.isTls ? { tls: {} } : {}), ...options });
  }

  /** Replaces a certificate of a member, from the next handshake on. @returns a function that restores it */
  async replaceCertificate(
    member: RawMember,
    use: keyof MemberCertificates,
    by: CertificateFiles,
  ): Promise<() => Promise<void>> {
    const own = member.certificates?.[use];
    if (own === undefined) throw new Error(`${member.name} has no certificates`);
    const folder = await this.newFolder();
    const backup = { certFile: join(folder, "own.crt"), keyFile: join(folder, "own.key") };
    await copyFile(own.certFile, backup.certFile);
    await copyFile(own.keyFile, backup.keyFile);
    await member.replaceCertificate(use, by);
    return () => member.replaceCertificate(use, backup);
  }

  private folders = 0;
  async newFolder(): Promise<string> {
    const folder = join(this.folder, String((this.folders += 1)));
    await mkdir(folder);
    return folder;
  }

  /** Resumes and restarts all members, and waits until `verify` finds no problems. */
  async recover(): Promise<void> {
    const { members } = this.cluster;
    for (const member of members) {
      member.thaw();
      if (!member.isRunning) member.start();
    }
    await Promise.all(members.map((member) => member.ready()));
    await vi.waitFor(
      async () => {
        const report = await this.verify();
        const problems = reportedFindings(report).filter(
          (one) => !ALLOWED_WHEN_HEALTHY.some((each) => matches(one, each)),
        );
        if (problems.length > 0) throw new Error(`not recovered: ${describeFindings(problems)}`);
      },
      { timeout: RECOVERY_TIMEOUT_MS, interval: 100 },
    );
  }
}
