/** Interrupts CDKTF's command line in a real terminal, while Terraform works on a small stack without providers. */
import { spawn, type ChildProcessWithoutNullStreams } from "node:child_process";
import { existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { constants } from "node:os";
import { join } from "node:path";
import { stripVTControlCharacters } from "node:util";
import { expect, onTestFinished } from "vitest";
import type { Emulator } from "./aws/emulator";
import type { NetworkNamespace } from "./network/network-namespace";
import { processTree } from "./process-tree";
import { WAIT } from "./timeouts";

export const WAITING =
  "waiting for Terraform to stop and save its state; if the next run fails on AWS, see docs/aws.md#an-interrupted-deploy of cdktf-etcd";

/** Two stacks. In `app`, which depends on `base`, Terraform finishes `first`, and then waits for `slow`. */
const PROGRAM = `
const { App, TerraformStack, S3Backend } = require("cdktf");
const app = new App();
const [base, main] = ["base", "app"].map((name) => new TerraformStack(app, name));
main.addDependency(base);
if (process.env.BUCKET) new S3Backend(main, { bucket: process.env.BUCKET, key: "state" }).addOverride("use_lockfile", true);

const command = "if [ -e block ]; then touch blocked; exec sleep 600; fi";
const provisioner = ["create", "destroy"].map((when) => ({
  "local-exec": { command, when, working_dir: process.cwd() },
}));
base.addOverride("resource.terraform_data.base", { input: "" });
main.addOverride("resource.terraform_data", {
  first: { input: "" },
  slow: { depends_on: ["terraform_data.first"], provisioner },
  last: { depends_on: ["terraform_data.slow"] },
});
app.synth();
`;

const PROMPT = /^\[exit (\d+)\]/gm;

interface StateBucket {
  readonly emulator: Emulator;
  readonly name: string;
}

/** An interactive shell in a project that has `cdktf` and `cdktf-cli`. It ends with the test. */
export class CdktfTerminal {
  private readonly terminal: ChildProcessWithoutNullStreams;
  private text = "";
  /** The processes of the command, at the time of the interruption. */
  private pids: readonly number[] = [];

  /** @param bucket has the state of the stack `app`. @default - a file */
  constructor(
    private readonly folder: string,
    namespace: NetworkNamespace,
    readonly bucket?: StateBucket,
  ) {
    writeFileSync(join(folder, "small.cjs"), PROGRAM);
    const env = {
      ...(bucket?.emulator.env() ?? process.env),
      BUCKET: bucket?.name,
      // With this variable, CDKTF hides its question.
      CI: undefined,
      CHECKPOINT_DISABLE: "1",
      DISABLE_VERSION_CHECK: "1",
      TF_CLI_CONFIG_FILE: "/dev/null",
      npm_config_update_notifier: "false",
      SHELL: "/bin/sh",
      HISTFILE: "",
    };
    const shell = "stty columns 200 rows 50; PS1='\\n[exit $?]' exec bash --norc --noediting -i";
    const [file, ...args] = namespace.command(["script", "-qfc", shell, "/dev/null"], folder);
    this.terminal = spawn(file, args, { env });
    this.terminal.stdout.setEncoding("utf8").on("data", (text: string) => (this.text += text));
    onTestFinished(() => killAll([...this.pids, ...this.processes().map(({ pid }) => pid)]));
  }

  get output(): string {
    return stripVTControlCharacters(this.text).replaceAll("\r", "");
  }

  /** @param line has `STACKS` in place of the arguments that select the small stacks */
  async type(line: string): Promise<void> {
    await this.exitCode();
    this.text = "";
    const stacks = "'*' --app 'node small.cjs' --output small.out --skip-provider-lock";
    this.terminal.stdin.write(`${line.replace("STACKS", stacks)}\n`);
  }

  /** Waits for the prompt. */
  async exitCode(): Promise<number> {
    await this.shows(PROMPT);
    return Number([...this.output.matchAll(PROMPT)].at(-1)?.[1]);
  }

  async shows(text: string | RegExp): Promise<void> {
    await expect.poll(() => this.output, WAIT).toMatch(text);
  }

  /**
   * Types a command, and suspends Terraform when it has reached `slow`. This stands for a busy machine: CDKTF is sure
   * to be ready to exit before Terraform has saved its state.
   */
  async startAndSuspend(line: string): Promise<void> {
    writeFileSync(join(this.folder, "block"), "");
    await this.type(line);
    await expect.poll(() => existsSync(join(this.folder, "blocked")) || this.output, WAIT).toBe(true);
    for (const file of ["block", "blocked"]) rmSync(join(this.folder, file));
    await this.suspend();
  }

  async suspend(): Promise<void> {
    // The first three processes are nsenter, script and the shell.
    this.pids = this.processes()
      .slice(3)
      .map(({ pid }) => pid);
    const terraform = this.terraform();
    process.kill(terraform, "SIGSTOP");
    // If both signals are pending, Linux delivers SIGINT first, and `resume` would not see it.
    await expect.poll(() => isPending(terraform, "SIGSTOP"), WAIT).toBe(false);
  }

  pressCtrlC(): void {
    this.terminal.stdin.write("\x03");
  }

  /** @param who the command's first process, or its process group */
  terminate(who: "process" | "group"): void {
    process.kill(who === "group" ? -this.pids[0]! : this.pids[0]!, "SIGTERM");
  }

  close(): void {
    process.kill(this.processes()[1]!.pid, "SIGKILL");
  }

  /** Resumes Terraform when it has got CDKTF's Ctrl-C, and waits until the command's processes have ended. */
  async resume(): Promise<void> {
    const terraform = this.terraform();
    await expect.poll(() => isPending(terraform, "SIGINT"), { ...WAIT, message: "Ctrl-C" }).toBe(true);
    process.kill(terraform, "SIGCONT");
    await expect.poll(() => this.pids.flatMap(processTree), WAIT).toEqual([]);
  }

  /** The resources in the state of a stack, and whether it is locked. */
  async state(stack = "app"): Promise<{ resources: string[]; isLocked: boolean }> {
    const { text, files } = await this.readState(stack);
    const { resources } = JSON.parse(text) as { resources: { name: string }[] };
    return {
      resources: resources.map(({ name }) => name),
      isLocked: files.some((file) => /lock/.test(file)),
    };
  }

  private async readState(stack: string): Promise<{ text: string; files: string[] }> {
    const { bucket, folder } = this;
    if (bucket === undefined || stack !== "app") {
      const file = `terraform.${stack}.tfstate`;
      const files = readdirSync(folder).filter((name) => name.includes(file));
      return { text: readFileSync(join(folder, file), "utf8"), files };
    }

    const { Contents } = await bucket.emulator.response("s3", "list_objects_v2", { Bucket: bucket.name });
    const { Body } = await bucket.emulator.response("s3", "get_object", {
      Bucket: bucket.name,
      Key: "state",
    });
    return { text: String(Body), files: (Contents as { Key: string }[]).map(({ Key }) => Key) };
  }

  private processes() {
    return processTree(this.terminal.pid!);
  }

  private terraform(): number {
    const found = this.pids.flatMap(processTree).find(({ name }) => name === "terraform");
    return found?.pid ?? expect.fail(`Terraform has been killed:\n${this.output}`);
  }
}

/** https://man7.org/linux/man-pages/man5/proc_pid_status.5.html */
function isPending(pid: number, signal: NodeJS.Signals): boolean {
  const [, mask] = /^ShdPnd:\s*(\w+)/m.exec(readFileSync(`/proc/${pid}/status`, "utf8")) ?? [];
  return ((BigInt(`0x${mask}`) >> BigInt(constants.signals[signal] - 1)) & 1n) === 1n;
}

function killAll(pids: readonly number[]): void {
  for (const { pid } of pids.flatMap(processTree)) {
    try {
      process.kill(pid, "SIGKILL");
    } catch {
      // It has ended with its parent.
    }
  }
}

/** Presses Ctrl-C during a deploy in a project, which must keep its state. */
export async function expectCtrlCKeepsState(terminal: CdktfTerminal): Promise<void> {
  await terminal.startAndSuspend("npx cdktf deploy STACKS --auto-approve");
  terminal.pressCtrlC();
  // CDKTF prints this right before it exits.
  await terminal.shows("AbortError");
  await terminal.resume();

  expect(await terminal.state()).toEqual({ resources: ["first", "slow"], isLocked: false });
  expect(await terminal.exitCode()).not.toBe(0);
  expect(terminal.output.split(WAITING), terminal.output).toHaveLength(2);
}
