/**
 * Runs the CLI as a separate process in a folder with a definition. Everything that it starts is stopped after the
 * test, even if the test fails or is interrupted.
 */
import type { ChildProcess } from "node:child_process";
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { mkdir, writeFile } from "node:fs/promises";
import { delimiter, dirname, join } from "node:path";
import { onTestFinished } from "vitest";
import { stringify } from "yaml";
import type { ClusterDefinition, LocalDefinition } from "../../lib/cluster/definition";
import { OPERATOR, pkiLayout } from "../../lib/cluster/pki-layout";
import { quoteForShell } from "../../lib/common/messages";
import { stateDirOf } from "../../lib/project/folders";
import { memberFolder, type MemberFolder } from "../../lib/targets/local/process/member-folder";
import { isRunning, readRecords, type ProcessRecord } from "../../lib/targets/local/process/record";
import { endGroup, startCaptured, type CliResult, type RunningCli } from "./captured-program";
import { defaultEtcd, type TestEtcd } from "./etcd";
import { freePortRange } from "./free-ports";
import { Reaper } from "./reaper";
import { succeeds } from "./succeeds";
import { temporaryFolder } from "./temporary-folder";
import { TEST_MS } from "./timeouts";

export type { CliResult, RunningCli } from "./captured-program";

const packageRoot = join(__dirname, "..", "..");
const loader = join(packageRoot, "bin", "run.js");
/** The program of `bin/cdktf-etcd`. */
export const CLI = [loader, join(packageRoot, "bin", "cdktf-etcd.ts")] as const;
/** The program in `cdktf.json`. */
export const APP = [loader, join(packageRoot, "bin", "app.ts")] as const;
/** The CLI of CDKTF. */
export const CDKTF = join(packageRoot, "node_modules", "cdktf-cli", "bundle", "bin", "cdktf");

/** A line of a stack trace, which users must not see. */
export const STACK = /^\s*at .+:\d+:\d+\)?$/m;

export interface RunOptions {
  /** Additional environment variables; `undefined` unsets a variable. */
  readonly env?: Readonly<Record<string, string | undefined>>;
  /** Timeout after which the process is stopped. @default 180000 */
  readonly timeoutMs?: number;
}

export interface ProjectOptions {
  /** @default "e2e" */
  readonly name?: string;
  /** @default 3 */
  readonly members?: number;
  readonly etcd?: ClusterDefinition["etcd"];
  readonly local?: LocalDefinition | undefined;
  /** @default - mutual TLS with our own certificates */
  readonly tls?: ClusterDefinition["tls"];
  readonly auth?: boolean | "keep" | undefined;
}

/** A temporary folder with a `cluster.yaml` for a local cluster on free ports. */
export class CliProject {
  private readonly children = new Set<ChildProcess>();
  private readonly reaper: Reaper;
  private scheme: "http" | "https" = "https";

  private constructor(
    readonly folder: string,
    readonly name: string,
    /** Client port of the first member. Its peer port and the ports of the other members follow. */
    readonly firstPort: number,
    readonly etcd: TestEtcd,
  ) {
    this.reaper = new Reaper(folder);
  }

  /** Creates a project with three members by default. It is deleted at the end of the test. */
  static async create(options: ProjectOptions = {}): Promise<CliProject> {
    const project = await CliProject.createKept(options);
    onTestFinished(() => project.dispose(), TEST_MS);
    return project;
  }

  /** Creates a project that the caller must dispose of. */
  static async createKept(options: ProjectOptions = {}): Promise<CliProject> {
    const { name = "e2e", members = 3 } = options;
    const firstPort = await freePortRange(2 * Math.max(members, 5));
    const folder = temporaryFolder("cli");
    const project = new CliProject(folder, name, firstPort, await defaultEtcd());
    await project.define(options);
    return project;
  }

  /** Replaces `cluster.yaml`. */
  async define(changes: Omit<ProjectOptions, "name"> = {}): Promise<void> {
    const ports = { clientPort: this.firstPort, peerPort: this.firstPort + 1, portStep: 2 };
    const { members = 3, etcd, local, tls, auth } = changes;
    this.scheme = tls === false ? "http" : "https";
    const definition = {
      name: this.name,
      target: "local",
      members,
      tls,
      auth,
      etcd,
      local: { ...ports, ...local },
    };
    await this.write("cluster.yaml", stringify(definition));
  }

  async write(file: string, text: string | Buffer): Promise<void> {
    await mkdir(dirname(join(this.folder, file)), { recursive: true });
    await writeFile(join(this.folder, file), text);
  }

  /** Runs a command and waits until it exits. */
  run(args: readonly string[], options: RunOptions = {}): Promise<CliResult> {
    return this.start(args, options).result;
  }

  /** Runs a command that must succeed, and returns its output. */
  succeeds(...args: string[]): Promise<string> {
    return succeeds(this.run(args));
  }

  /** Starts a command in its own process group, like an interactive shell. */
  start(args: readonly string[], options: RunOptions = {}): RunningCli {
    return this.startProgram([process.execPath, ...CLI, ...args], options);
  }

  /** Runs the CLI of CDKTF. */
  cdktf(args: readonly string[], options: RunOptions = {}): Promise<CliResult> {
    const env = { CI: "1", CHECKPOINT_DISABLE: "1", ...options.env };
    return this.startProgram([process.execPath, CDKTF, ...args], { env }).result;
  }

  /** Runs a shell command in which `$CLI` is our CLI. */
  shell(line: string, options: RunOptions = {}): Promise<CliResult> {
    const env = { CLI: [process.execPath, ...CLI].join(" "), ...options.env };
    // The shell would split the variable at a space in the path of this checkout.
    const quoted = line.replaceAll(/\$CLI\b/g, () => [process.execPath, ...CLI].map(quoteForShell).join(" "));
    return this.startProgram(["/bin/sh", "-c", quoted], { ...options, env }).result;
  }

  startProgram(words: readonly string[], options: RunOptions = {}): RunningCli {
    const place = { cwd: this.folder, env: this.environment(options.env) };
    const running = startCaptured(words, place, options.timeoutMs);
    this.children.add(running.child);
    running.child.once("close", () => this.children.delete(running.child));
    return running;
  }

  private environment(changes: RunOptions["env"] = {}): NodeJS.ProcessEnv {
    const {
      CDKTF_ETCD_CLUSTER: _c,
      TERRAFORM_BINARY_NAME: _b,
      CDKTF_CONTEXT_JSON: _j,
      ...inherited
    } = process.env;
    const env = {
      ...inherited,
      PATH: [dirname(this.etcd.etcd), process.env["PATH"]].join(delimiter),
      // Downloads of other runs must not affect the test.
      CDKTF_ETCD_CACHE_DIR: join(this.folder, "cache"),
      // It slows down each start of Node.
      NODE_EXTRA_CA_CERTS: undefined,
      FORCE_COLOR: undefined,
      NO_COLOR: undefined,
      ...changes,
    };
    return Object.fromEntries(Object.entries(env).filter(([, value]) => value !== undefined));
  }

  get stateDir(): string {
    return join(this.folder, stateDirOf(this.name));
  }

  get stateFile(): string {
    return join(this.folder, `terraform.${this.name}-local.tfstate`);
  }

  memberFolder(member: string): MemberFolder {
    return memberFolder(this.stateDir, member);
  }

  /** Process records of the running members, by name. */
  running(): Record<string, ProcessRecord> {
    const records: Record<string, ProcessRecord> = {};
    for (const [name, state] of readRecords(this.stateDir))
      if (state.kind === "running") records[name] = state.record;
    return records;
  }

  /** PIDs of the running members, by name. */
  pids(): Record<string, number> {
    return Object.fromEntries(Object.entries(this.running()).map(([name, { pid }]) => [name, pid]));
  }

  pid(member: string): number {
    const pid = this.pids()[member];
    if (pid === undefined) throw new Error(`${member} is not running`);
    return pid;
  }

  /** Sends a signal to a running member. After SIGKILL, waits until it has exited. */
  async signal(member: string, signal: NodeJS.Signals): Promise<void> {
    const record = this.running()[member];
    if (record === undefined) throw new Error(`${member} is not running`);
    process.kill(record.pid, signal);
    while (signal === "SIGKILL" && isRunning(record)) await new Promise((resolve) => setTimeout(resolve, 20));
  }

  endpoints(count = 3): string[] {
    return Array.from(
      { length: count },
      (_, index) => `${this.scheme}://127.0.0.1:${this.firstPort + 2 * index}`,
    );
  }

  /** Runs etcdctl with the endpoints of all members and the operator's certificate, unless `args` contain others. */
  async etcdctl(args: readonly string[]): Promise<CliResult> {
    const has = (option: string): boolean => args.some((arg) => arg.startsWith(option));
    const endpoints = `--endpoints=${this.endpoints(Object.keys(this.running()).length).join(",")}`;
    const { clientCa, client } = pkiLayout({ name: this.name, target: "local" });
    const { certFile, keyFile } = client(OPERATOR);
    const tls = [`--cacert=${clientCa.certFile}`, `--cert=${certFile}`, `--key=${keyFile}`];
    const more = [
      ...(has("--endpoints") ? [] : [endpoints]),
      ...(has("--cacert") || this.scheme === "http" ? [] : tls),
    ];
    return this.startProgram([this.etcd.etcdctl, ...args, ...more]).result;
  }

  /** Names of the files in the project's folder that our commands have created. */
  created(): string[] {
    const names = [
      "cdktf.json",
      "cdktf.out",
      ".cdktf-etcd",
      "pki",
      "terraform.tfstate",
      "terraform.tfstate.d",
      this.stateFile,
    ];
    return names.filter((name) => existsSync(name.startsWith("/") ? name : join(this.folder, name)));
  }

  /** Names of the synthesized stacks. */
  stacks(): string[] {
    const folder = join(this.folder, "cdktf.out", "stacks");
    return existsSync(folder) ? readdirSync(folder) : [];
  }

  /** Parses Terraform's state. */
  state(): { readonly resources: readonly { readonly name: string }[] } {
    return JSON.parse(readFileSync(this.stateFile, "utf8")) as ReturnType<CliProject["state"]>;
  }

  /** Stops all processes and deletes the folder. */
  async dispose(): Promise<void> {
    for (const child of this.children) endGroup(child, "SIGTERM");
    await Promise.all(
      [...this.children].map((child) => new Promise((resolve) => child.once("close", resolve))),
    );
    try {
      for (const member of Object.keys(this.running())) await this.signal(member, "SIGKILL");
    } catch {
      // A member has just exited by itself. The reaper stops the others.
    }
    await this.reaper.reap();
  }
}
