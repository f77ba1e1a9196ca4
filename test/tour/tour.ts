import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, symlinkSync, writeFileSync } from "node:fs";
import { homedir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { stripVTControlCharacters } from "node:util";
import { DEPLOY, lastScreen, readme } from "../support/aws/shared-steps";
import { startCaptured } from "../support/captured-program";
import { CDKTF } from "../support/cli";
import { defaultEtcd } from "../support/etcd";
import type { Lab } from "../support/lab/lab";
import { STEP_MS } from "../support/timeouts";
import { LOG_FILE } from "./report";

const CONFINED = ["unshare", "--mount", "--uts", "--ipc", join(__dirname, "confine.sh")];

const SUGGESTIONS = `
This shell has no internet access and no AWS CLI. Files outside the lab's project are read-only.
The lab cannot power a machine on, so do not use poweroff. It cannot upgrade etcd either.

Stop a member, find it with verify, read its log, and start it again:
  on etcd-1 systemctl stop etcd
  cdktf-etcd verify
  on etcd-1 journalctl -u etcd -n 5
  on etcd-1 systemctl start etcd
Crash a machine. Its member rejoins by itself:
  on etcd-2 reboot -f
Change a setting, and look for "Outdated" near the end of the plan:
  sed -i s/1h/2h/ cluster.yaml
  npx cdktf diff
The deploy restarts no member. The roll replaces the instances one at a time, in a few minutes:
  npx cdktf deploy
  cdktf-etcd roll
To open a shell on a machine, run \`on etcd-1\` alone. To remove the lab, run:
  exit
`;

/** Runs commands in the lab's project, for a visitor. */
export class Tour {
  private readonly env: NodeJS.ProcessEnv;

  constructor(private readonly lab: Lab) {
    const bin = join(lab.project.folder, "node_modules", ".bin");
    mkdirSync(bin, { recursive: true });
    symlinkSync(CDKTF, join(bin, "cdktf"));

    this.env = {
      ...lab.project.terraform.env,
      // The lab's cache is read-only here.
      CDKTF_ETCD_CACHE_DIR: undefined,
      CDKTF_HOME: homedir(),
      DISABLE_VERSION_CHECK: "true",
      LAB_CONTROL_GROUPS: lab.host.controlGroupOf(""),
    };
  }

  /** @throws Error if a command fails */
  async show(): Promise<void> {
    await this.run(readme("cdktf-etcd pki init"));
    await this.run(readme("npx cdktf synth"));
    await this.run(DEPLOY, deploySummary());
    await this.run("on etcd-0 grep ETCD_INITIAL_CLUSTER= /etc/etcd/etcd.env");
    await this.run("on etcd-0 systemctl status etcd --lines=0");
    await this.run(readme("cdktf-etcd verify"));
  }

  /**
   * Resolves when the visitor leaves the shell.
   * @throws Error if the shell cannot start, or is killed
   */
  async openShell(): Promise<void> {
    const { project } = this.lab;
    this.lab.log = console.error;
    // Without the trap, `exit` after a failed command would look like a crash.
    writeFileSync(join(homedir(), ".bashrc"), "PS1='lab# '\ntrap 'exit 0' EXIT\n");
    console.log(SUGGESTIONS);
    const { etcdutl } = await defaultEtcd();
    if (etcdutl === undefined)
      console.log("`cdktf-etcd restore` will not work: this etcd came without etcdutl.\n");

    // `script` gives bash its own terminal, so that Ctrl-C interrupts only the current command.
    const words = [...CONFINED, "script", "-qec", "bash", "/dev/null"];
    const [file, ...args] = project.namespace.command(words, project.folder);
    // With CI set, CDKTF hides its question.
    const shell = spawn(file, args, { env: { ...this.env, CI: undefined }, stdio: "inherit" });
    await once(shell, "exit");
    if (shell.exitCode === 0) return;

    // If `script` is killed, the terminal stays in raw mode.
    spawn("stty", ["sane"], { stdio: "inherit", detached: true });
    throw new Error("the lab's shell ended unexpectedly");
  }

  private async run(command: string, print: (line: string) => void = console.log): Promise<void> {
    const { namespace, folder } = this.lab.project;
    console.log(`\n$ ${command}`);
    console.error(`\n$ ${command}`);

    const words = namespace.command([...CONFINED, "sh", "-c", `${command} 2>&1`], folder);
    const { child, result } = startCaptured(words, { cwd: folder, env: this.env }, STEP_MS);
    for await (const coloured of createInterface({ input: child.stdout! })) {
      const line = stripVTControlCharacters(coloured).trimEnd();
      console.error(line);
      print(line);
    }

    const { code, output } = await result;
    if (code === 0) return;

    const problems = this.lab.machines.length > 0 ? await this.lab.problems() : [];
    throw new Error(
      [`\`${command}\` failed:`, lastScreen(stripVTControlCharacters(output)), ...problems].join("\n"),
    );
  }
}

/** Prints the plan's total, the progress, the check and the outputs. A deploy has thousands of other lines. */
function deploySummary(): (line: string) => void {
  let created = 0;
  let checkLines = 0;
  return (prefixed) => {
    // CDKTF starts each line with the stack's name, or with as many spaces.
    const line = prefixed.replace(/^(lab-aws {2}| {9})/, "");
    const check = /verify_endpoints \(local-exec\): (?!Executing)(.*)/.exec(line);

    if (line.startsWith("Plan: ")) console.log(`${line} (full output: ${LOG_FILE})`);
    if (line.includes(": Creation complete") && ++created % 30 === 0)
      console.log(`${created} resources created`);
    if (check !== null && ++checkLines === 1)
      console.log("the check retries until cloud-init has started etcd:");
    if (check !== null) console.log(check[1]);
    if (/^(Apply complete!|etcd_\w+ = )/.test(line)) console.log(line);
  };
}
