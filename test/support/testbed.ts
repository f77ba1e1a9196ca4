import { createHash } from "node:crypto";
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, vi } from "vitest";
import type { Clients } from "../../lib/cluster/definition-clients";
import type { SettingsInput } from "../../lib/cluster/settings";
import { TRAITS } from "../../lib/cluster/traits";
import { singleQuoted } from "../../lib/common/messages";
import type { Changes } from "../../lib/operations/phases/plan";
import { endGroup, type CliResult, type RunningCli } from "./captured-program";
import { CLI, STACK } from "./cli";
import type { Definition, Driver, Member } from "./drivers/driver";
import { defaultEtcd, etcdOfRelease } from "./etcd";
import { printed } from "./lab/ssh/expectations";
import { WriteLoad } from "./load/write-load";
import { userCommands, type ManualUser } from "./manual-users";
import { expectSuccess, succeeds } from "./succeeds";
import { SLOW_MS } from "./timeouts";

export interface Edit {
  readonly members?: readonly Member[];
  readonly settings?: SettingsInput;
  /** An exact release. @default - that of the previous edit, and at first the default release */
  readonly release?: string;
  readonly auth?: boolean | "keep" | undefined;
  readonly clients?: Clients | undefined;
}

/** The start of the first member's process, or the moment at which the output matches. */
type Moment = "spawn" | RegExp;

interface Status {
  readonly version: string;
  readonly downgradeInfo?: { readonly enabled?: boolean };
}

const WAIT = { timeout: SLOW_MS, interval: 200 };
const INTERRUPTED_CLI = [process.execPath, CLI[0], join(__dirname, "interrupted-cli.ts")];

/** The commands and assertions of the scenarios, for any target. */
export class Testbed {
  private readonly definitions: Definition[] = [];
  private load: WriteLoad | undefined;

  constructor(readonly driver: Driver) {}

  /** Changes `cluster.yaml`. Other keys keep their values. */
  async edit({ release, ...changes }: Edit): Promise<void> {
    const old = this.definitions.at(-1) ?? { members: [], etcd: await defaultEtcd() };
    const etcd = release === undefined ? old.etcd : await etcdOfRelease(release);
    this.definitions.push({ ...old, ...changes, etcd });
    await this.driver.define(this.definition);
  }

  /** Takes back the last edit. */
  async undo(): Promise<void> {
    this.definitions.pop();
    await this.driver.define(this.definition);
  }

  /** The arguments of `up`. Only a cluster that has had a single member may have an outage. */
  get up(): string[] {
    const isSingle = this.definitions.some(({ members }) => members.length === 1);
    return ["up", "--yes", "--timeout", this.driver.timeout, ...(isSingle ? ["--allow-downtime"] : [])];
  }

  run(args: readonly string[]): Promise<CliResult> {
    return this.finish(args, this.driver.start([process.execPath, ...CLI, ...args]));
  }

  succeeds(args: readonly string[]): Promise<CliResult> {
    return expectSuccess(this.run(args));
  }

  /** Runs the indented commands in a message. There is no terminal for the question of `up`. */
  async follow(message: string): Promise<void> {
    const commands = message.match(/(?<=^ +cdktf-etcd ).*/gm) ?? expect.fail(message);
    for (const command of commands)
      await this.succeeds([...command.split(" "), ...(/^up\b/.test(command) ? this.up.slice(1) : [])]);
  }

  /** @returns the output */
  async fails(args: readonly string[]): Promise<string> {
    const { code, output } = await this.run(args);
    expect(code ?? 0, output).toBeGreaterThan(0);
    return output;
  }

  /** Runs a command that must fail without a change of the machines or the certificates. @returns the output */
  refuses(args: readonly string[]): Promise<string> {
    return this.changesNothing(() => this.fails(args));
  }

  async changesNothing<Result>(action: () => Promise<Result>): Promise<Result> {
    const state = async () => ({ machines: await this.driver.fingerprint(), pki: this.pki() });
    const before = await state();
    const result = await action();
    expect(await state(), JSON.stringify(result)).toEqual(before);
    return result;
  }

  async plan(): Promise<Changes> {
    return JSON.parse((await this.succeeds(["up", "--dry-run", "--output", "json"])).stdout) as Changes;
  }

  /** The steps of the plan, e.g. `add etcd-3`, sorted. */
  async steps(): Promise<string[]> {
    return (await this.plan()).steps.map(({ kind, member }) => `${kind} ${member}`).toSorted();
  }

  /** Names of the backups, oldest first. */
  async backups(): Promise<string[]> {
    const { stdout } = await this.succeeds(["backup", "list", "--output", "json"]);
    return (JSON.parse(stdout) as { name: string }[]).map(({ name }) => name);
  }

  /** Fails if the command ends before that moment. */
  async interrupt(args: readonly string[], signal: "SIGINT" | "SIGKILL", moment: Moment): Promise<void> {
    const { output } = await this.finish(args, this.startUntil(args, signal, moment));
    expect(output).toContain(`sending ${signal}`);
  }

  /**
   * Holds a command during an action: at its question, or on a target without questions, at its first step. A lock on
   * other machines would expire if the command were suspended. The command must succeed afterwards.
   */
  async during(args: readonly string[], action: () => Promise<unknown>): Promise<string> {
    const running = TRAITS[this.driver.target].asks
      ? this.driver.start([...INTERRUPTED_CLI, "SIGCONT", "question", ...args])
      : this.startUntil(args, "SIGSTOP", /: restart/);
    await printed(running, /\[y\/N\]|sending SIGSTOP/);
    await action().finally(() => endGroup(running.child, "SIGCONT"));
    return succeeds(this.finish(args, running));
  }

  /** Suspends a command at a moment, during an action. The command must succeed afterwards. @returns its output */
  async pausedAt(args: readonly string[], moment: RegExp, action: () => Promise<unknown>): Promise<string> {
    const running = this.startUntil(args, "SIGSTOP", moment);
    await printed(running, /sending SIGSTOP/);
    await action().finally(() => endGroup(running.child, "SIGCONT"));
    return succeeds(this.finish(args, running));
  }

  /** Kills a command when `moment` resolves, unless it has ended by then. */
  async killAfter(args: readonly string[], moment: Promise<unknown>): Promise<void> {
    const running = this.driver.start([process.execPath, ...CLI, ...args]);
    await Promise.race([moment, running.result]);
    endGroup(running.child, "SIGKILL");
    await this.finish(args, running);
  }

  /** Checksums of the files in `pki`; undefined without that folder. */
  pki(): Record<string, string> | undefined {
    const folder = join(this.driver.folder, "pki");
    if (!existsSync(folder)) return undefined;
    const files = readdirSync(folder, { recursive: true, withFileTypes: true })
      .filter((entry) => entry.isFile())
      .map(({ parentPath, name }) => join(parentPath, name));
    return Object.fromEntries(
      files.map((file) => [file, createHash("sha256").update(readFileSync(file)).digest("hex")]),
    );
  }

  /** Runs etcd's own etcdctl until it succeeds. @returns the standard output */
  etcdctl(args: string): Promise<string> {
    return vi.waitFor(() => this.shell(`etcdctl ${args}`), WAIT);
  }

  /** Creates a user with etcdctl, so that no definition declares it. */
  async addUser(name: string, user: ManualUser): Promise<void> {
    for (const words of userCommands(name, user)) await this.etcdctl(words.map(singleQuoted).join(" "));
  }

  /** Runs shell commands in which `etcdctl` connects to the defined members. @returns the standard output */
  async shell(commands: string): Promise<string> {
    const { driver, definition } = this;
    const { caFile, certFile, keyFile } = driver.tls;
    const endpoints = driver.endpoints(definition.members).join();
    const options = `--endpoints=${endpoints} --cacert=${caFile} --cert=${certFile} --key=${keyFile}`;
    const { etcdctl: program } = await defaultEtcd();
    const etcdctl = `etcdctl() { "${program}" ${options} --command-timeout=60s "$@"; }`;
    const words = ["/bin/sh", "-euc", `${etcdctl}\n${commands}`];
    const { stdout } = await expectSuccess(driver.start(words).result);
    return stdout;
  }

  async statuses(): Promise<Status[]> {
    const rows = JSON.parse(await this.etcdctl("endpoint status --write-out=json")) as { Status: Status }[];
    return rows.map((row) => row.Status);
  }

  /** Starts a client that writes to the present members, and waits for its first writes. */
  async startWriting(): Promise<void> {
    const { driver, definition } = this;
    const { tls, wrap } = driver;
    this.load = new WriteLoad({ endpoints: driver.endpoints(definition.members), tls, wrap });
    await this.load.acknowledgedAfter(0, 3);
  }

  async stopWriting(): Promise<void> {
    await this.load?.stop();
  }

  /** Runs `up`, which must lead to the definition. @returns the output */
  async converges(): Promise<string> {
    const { output } = await this.succeeds(this.up);
    await this.expectAsDefined();
    return output;
  }

  /** Checks that exactly the defined members run and vote, accept writes, and have all acknowledged ones. */
  async expectAsDefined(): Promise<void> {
    const { driver } = this;
    const { members, etcd } = this.definition;
    // The columns are ID, status, name, peer URLs, client URLs, and whether it is a learner.
    const list = (await this.etcdctl("member list")).trim().split("\n");
    const listed = list.map((line) => line.split(", ")).map(([, , name, , , learner]) => [name, learner]);
    expect(listed.toSorted()).toEqual(members.map((one) => [driver.nameOf(one), "false"]).toSorted());
    expect(await driver.countProcesses(), "etcd processes").toBe(members.length);
    expect((await this.statuses()).map(({ version }) => version)).toEqual(members.map(() => etcd.release));
    await expect(this.etcdctl("put probe 1"), "lost quorum").resolves.toBe("OK\n");
    this.load?.setEndpoints(driver.endpoints(members));
    const [check, plan] = await Promise.all([this.load?.check(), this.plan()]);
    expect(check?.problems ?? [], "lost write").toEqual([]);
    // The bucket keeps a release while members run it, so only the run after an upgrade deletes the old one.
    const resources = (plan.resources ?? []).filter(
      ({ action, address }) => action !== "delete" || !address.includes("tarball_object"),
    );
    expect([...plan.steps, ...plan.work, ...plan.certificates, ...resources]).toEqual([]);
  }

  private get definition(): Definition {
    return this.definitions.at(-1)!;
  }

  private startUntil(args: readonly string[], signal: NodeJS.Signals, moment: Moment): RunningCli {
    const text = moment === "spawn" ? moment : moment.source;
    return this.driver.start([...INTERRUPTED_CLI, signal, text, ...args]);
  }

  private async finish(args: readonly string[], running: RunningCli): Promise<CliResult> {
    const result = await running.result;
    if (process.env["DRILLS"] === "all") console.log(`$ cdktf-etcd ${args.join(" ")}\n${result.output}`);
    expect(result.output).not.toMatch(STACK);
    return result;
  }
}
