import { once } from "node:events";
import type { ChildProcess } from "node:child_process";
import { chmod, copyFile, readFile } from "node:fs/promises";
import { setTimeout as sleep } from "node:timers/promises";
import { hasManagedPki, type AwsCluster, type AwsMember } from "../../../lib/cluster/cluster";
import type { ProgramResult } from "../../../lib/common/run-program";
import { MACHINE } from "../../../lib/rendering/machine-layout";
import { renderMemberFiles } from "../../../lib/rendering/member-files";
import type { TestEtcd } from "../../support/etcd";
import { ETCD_UID, type PrivateMachine } from "../../support/private-machine";
import type { Ec2Surroundings } from "./ec2-surroundings";

/** etcd's log message when it is ready, since 3.4. */
const READY = "serving client traffic";
const READY_MS = 60_000;
const RESTARTS_MS = 60_000;
const RESTART_PAUSE_MS = 1000;

/** Result of a start. */
interface Start {
  readonly isReady: boolean;
  /** Output of etcd-join and etcd. */
  readonly log: string;
}

/** A member on its own machine, started as in its unit: first etcd-join, then etcd, then etcd-sync. */
export class JoiningMember {
  private etcd: ChildProcess | undefined;

  private constructor(
    readonly member: AwsMember,
    readonly machine: PrivateMachine,
    private readonly cluster: AwsCluster,
    private readonly env: Record<string, string>,
  ) {}

  static async create(
    surroundings: Ec2Surroundings,
    cluster: AwsCluster,
    member: AwsMember,
    binaries: TestEtcd,
  ): Promise<JoiningMember> {
    const machine = await surroundings.memberMachine(member);
    for (const name of ["etcd", "etcdctl"] as const) {
      await copyFile(binaries[name], machine.path(`/usr/local/bin/${name}`));
      await chmod(machine.path(`/usr/local/bin/${name}`), 0o755);
    }
    const joining = new JoiningMember(member, machine, cluster, surroundings.env);
    await joining.succeed(joining.sync());
    return joining;
  }

  get name(): string {
    return this.member.name;
  }

  /** Starts it once, and waits until etcd is ready or one of the programs has exited. */
  async start(): Promise<Start> {
    let log = "";
    let ready: () => void;
    const isReady = new Promise<"ready">((resolve) => (ready = () => resolve("ready")));
    const commands = `
${this.join()}
set -a; . /run/etcd/join.env; set +a
echo $$ >/run/etcd.pid
exec setpriv --reuid=${ETCD_UID} --regid=${ETCD_UID} --clear-groups /usr/local/bin/etcd`;
    const child = await this.machine.start(commands, this.env, (text) => {
      log += text;
      if (log.includes(READY)) ready();
    });
    const ended = once(child, "close").then(() => "ended" as const);
    const late = AbortSignal.timeout(READY_MS);
    const timeOut = once(late, "abort").then(() => "late" as const);
    const outcome = await Promise.race([isReady, ended, timeOut]);
    if (outcome === "ended") return { isReady: false, log: log.slice(-4000) };
    this.etcd = child;
    if (outcome === "late")
      throw new Error(`${this.name} is not ready after ${READY_MS} ms:\n${log.slice(-2000)}`);
    await this.succeed(`touch /var/lib/etcd/bootstrapped; ${this.sync()}`);
    return { isReady: true, log };
  }

  /** Restarts it until etcd is ready, as systemd does. Returns all logs; none if it is already running. */
  async startUntilReady(): Promise<string> {
    const until = Date.now() + RESTARTS_MS;
    let log = "";
    if (this.etcd !== undefined) return log;
    for (;;) {
      const start = await this.start();
      log += start.log;
      if (start.isReady) return log;
      if (Date.now() > until) throw new Error(`${this.name} did not become ready:\n${log.slice(-4000)}`);
      await sleep(RESTART_PAUSE_MS);
    }
  }

  /** Runs only etcd-join. */
  runJoin(): Promise<ProgramResult> {
    return this.run(this.join());
  }

  async kill(signal: "KILL" | "STOP" | "CONT" = "KILL"): Promise<void> {
    const { etcd } = this;
    if (etcd === undefined) return;
    const gone = signal === "KILL" ? once(etcd, "close") : undefined;
    await this.succeed(`kill -${signal} "$(cat /run/etcd.pid)"`);
    // nsenter stops with its child process, and must be resumed separately.
    if (signal === "CONT") etcd.kill("SIGCONT");
    await gone;
    if (signal === "KILL") this.etcd = undefined;
  }

  /** Waits until etcd has exited, as it does when it is removed from the cluster. */
  async exited(): Promise<void> {
    if (this.etcd?.exitCode === null) await once(this.etcd, "close");
    this.etcd = undefined;
  }

  /** Removes what earlier starts have left outside the data volume. */
  async replaceInstance(): Promise<void> {
    await this.kill();
    await this.succeed(`rm -rf ${MACHINE.startedMarker} /run/etcd`);
  }

  /** Replaces the data volume with an empty one. */
  async loseVolume(): Promise<void> {
    await this.kill();
    await this.succeed("rm -rf /var/lib/etcd /run/etcd; mkdir /var/lib/etcd");
  }

  /** Runs etcdctl, by default with this member as the only endpoint. */
  async etcdctl(...words: string[]): Promise<string> {
    const profile = renderMemberFiles(this.cluster, this.member).find(({ path }) =>
      path.endsWith("/etcdctl.sh"),
    );
    const quoted = words.map((word) => `'${word}'`).join(" ");
    return this.succeed(`${profile?.content ?? ""}\netcdctl ${quoted}`);
  }

  async run(commands: string): Promise<ProgramResult> {
    return this.machine.run(commands, this.env);
  }

  /** Runs commands that must succeed, and returns their output. */
  async succeed(commands: string): Promise<string> {
    const { failure, stdout, stderr } = await this.run(commands);
    if (failure !== undefined) throw new Error(`${this.name}: ${commands}: ${failure}\n${stdout}\n${stderr}`);
    return stdout;
  }

  console(): Promise<string> {
    return readFile(this.machine.path("/console"), "utf8");
  }

  private join(): string {
    const clientUrls = this.cluster.members.map(({ clientUrl }) => clientUrl);
    return `${WITH_VARIABLES}\n${MACHINE.joinProgram} ${clientUrls.join(" ")}`;
  }

  private sync(): string {
    return `${WITH_VARIABLES}\n${MACHINE.syncProgram}${hasManagedPki(this.cluster) ? " keys" : ""}`;
  }
}

const WITH_VARIABLES = "set -a; . /etc/etcd/etcd.env; set +a";
