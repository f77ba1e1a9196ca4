import { spawn } from "node:child_process";
import { closeSync, mkdirSync, openSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import type { Etcd3 } from "etcd3";
import { keepConnections } from "../../../lib/client/etcd3-fixes";
import { OPERATOR, pkiLayout } from "../../../lib/cluster/pki-layout";
import { pollUntil } from "../../../lib/common/poll";
import { startTimeOf } from "../../../lib/common/process-identity";
import { parseEnvFile } from "../../../lib/rendering/parse-env-file";
import { databaseIn } from "../../../lib/targets/local/process/member-folder";
import { isRunning, writeRecord, type ProcessRecord } from "../../../lib/targets/local/process/record";
import type { CliProject } from "../../support/cli";
import { connect, type TlsFiles } from "../../support/load/etcd-connection";
import { WriteLoad } from "../../support/load/write-load";
import { fill, Watches } from "./data";
import { log, runCommand, runTool, TIMEOUT_MS } from "./programs";

export const MEMBERS = 3;
const WATCHES_PER_MEMBER = 334;
const LOAD = { writesPerSecond: 100, callTimeoutMs: 5000, keepsConnections: true };
const POLL = { timeoutMs: 600_000, intervalMs: 50 };
/** The load brings some pages back at once. */
const MAX_CACHED_PERCENT = 5;

/** A filled local cluster with watches and a writer. */
export class LargeCluster {
  readonly load: WriteLoad;
  private readonly watches: readonly Watches[];

  private constructor(
    readonly project: CliProject,
    readonly sizeMB: number,
    readonly clients: readonly Etcd3[],
    readonly tls: TlsFiles,
  ) {
    this.load = new WriteLoad({ endpoints: project.endpoints(), tls, ...LOAD });
    this.watches = clients.map((client) => new Watches(client, WATCHES_PER_MEMBER));
  }

  static async create(project: CliProject, sizeMB: number): Promise<LargeCluster> {
    mkdirSync(join(project.folder, "tmp"));
    // Only local clusters have no initial check by default.
    const settings = {
      quotaBackendBytes: `${Math.max(2 * sizeMB, 512)}MiB`,
      initialCorruptCheck: true,
    } as const;
    await project.define({ etcd: { settings } });
    const { code, output } = await runCommand(project, "up");
    if (code !== 0) throw new Error(`cannot create the cluster:\n${output}`);

    const { clientCa, client } = pkiLayout({ name: project.name, target: "local" });
    const tls = {
      caFile: join(project.folder, clientCa.certFile),
      certFile: join(project.folder, client(OPERATOR).certFile),
      keyFile: join(project.folder, client(OPERATOR).keyFile),
    };
    const clients = project.endpoints().map((url) => keepConnections(connect(url, tls, TIMEOUT_MS)));
    log(`writing ${sizeMB} MB`);
    await fill(clients[await leaderIndex(clients)]!, sizeMB);
    log("filled the database");
    return new LargeCluster(project, sizeMB, clients, tls);
  }

  get running(): ProcessRecord[] {
    return Object.values(this.project.running());
  }

  async followers(): Promise<ProcessRecord[]> {
    const leader = this.project.endpoints()[await leaderIndex(this.clients)];
    return this.running.filter(({ clientUrl }) => clientUrl !== leader);
  }

  /** Waits until each member has its watches and has acknowledged a new write, unless a member is not running. */
  async settle(): Promise<void> {
    const [sinceMs, seen] = [Date.now(), this.load.records.length];
    const isSettled = (): boolean => {
      const writes = this.load.records
        .slice(seen)
        .filter((write) => "revision" in write && write.sentMs >= sinceMs);
      const serving = new Set(writes.map(({ endpoint }) => endpoint));
      return serving.size === MEMBERS && this.watches.every(({ areOpen }) => areOpen);
    };
    if (!(await pollUntil(() => isSettled() || this.running.length < MEMBERS, POLL))) {
      throw new Error("timed out waiting for all members to serve writes and watches");
    }
  }

  /** @returns its time in milliseconds */
  async etcdctl(members: readonly ProcessRecord[], ...args: string[]): Promise<number> {
    const { project, tls } = this;
    const flags = [
      `--endpoints=${members.map(({ clientUrl }) => clientUrl).join()}`,
      `--cacert=${tls.caFile}`,
      `--cert=${tls.certFile}`,
      `--key=${tls.keyFile}`,
      `--command-timeout=${TIMEOUT_MS}ms`,
    ];
    return (await runTool(project, project.etcd.etcdctl, ...args, ...flags)).tookMs;
  }

  async stop(members: readonly ProcessRecord[]): Promise<void> {
    const names = members.map(({ member }) => member).join(", ");
    log(`stopping ${names}`);
    for (const { pid } of members) process.kill(pid, "SIGTERM");
    if (!(await pollUntil(() => !members.some(isRunning), POLL))) throw new Error(`${names} did not stop`);
  }

  /** Starts etcd without the CLI, whose time must not be part of a comparison, and records the process for it. */
  async start(members: readonly ProcessRecord[]): Promise<void> {
    for (const record of members) {
      log(`starting ${record.member}`);
      const folder = this.project.memberFolder(record.member);
      const env = Object.fromEntries(parseEnvFile(readFileSync(folder.envFile, "utf8"), folder.envFile));
      const output = openSync(folder.logFile, "a");
      const pid = spawn(record.etcd, {
        cwd: folder.path,
        env,
        detached: true,
        stdio: ["ignore", output, output],
      }).pid!;
      closeSync(output);
      writeRecord(folder, { ...record, pid, startTime: startTimeOf(pid)! });
    }
    await this.settle();
  }

  /** @throws Error if a database is still in the page cache afterwards */
  async pageOut(): Promise<void> {
    const pageOutMember = async ({ member, pid }: ProcessRecord): Promise<void> => {
      const file = this.databaseOf(member);
      await runTool(this.project, "python3", join(__dirname, "page-out.py"), String(pid), file);

      const { stdout } = await runTool(
        this.project,
        "fincore",
        "--output=RES",
        "--bytes",
        "--noheadings",
        file,
      );
      const percent = (100 * Number.parseInt(stdout)) / statSync(file).size;
      const message = `${member}: ${percent.toFixed(1)}% of the database is in the page cache`;
      if (!(percent <= MAX_CACHED_PERCENT)) throw new Error(message);
      log(message);
    };
    await Promise.all(this.running.map(pageOutMember));
  }

  async pageIn(): Promise<void> {
    for (const { member } of this.running) {
      await runTool(this.project, "dd", `if=${this.databaseOf(member)}`, "bs=1M", "of=/dev/null");
    }
  }

  private databaseOf(member: string): string {
    return databaseIn(this.project.memberFolder(member).dataDir);
  }
}

async function leaderIndex(clients: readonly Etcd3[]): Promise<number> {
  const statuses = await Promise.all(clients.map(({ maintenance }) => maintenance.status()));
  const index = statuses.findIndex(({ header, leader }) => header.member_id === leader);
  if (index < 0) throw new Error("the cluster has no leader");
  return index;
}
