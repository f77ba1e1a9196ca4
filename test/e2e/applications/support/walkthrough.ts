import { appendFileSync, copyFileSync, mkdirSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { expect } from "vitest";
import { parse, stringify } from "yaml";
import type { Clients } from "../../../../lib/cluster/definition-clients";
import { CliProject, type CliResult, type ProjectOptions } from "../../../support/cli";
import { expectSuccess } from "../../../support/succeeds";

/** The output of `connect`, with the destinations moved into the project's folder. */
export interface PrintedConfiguration {
  /** The output without comments. */
  readonly section: string;
  /** Copies the files that the output lists. @param sources selects some of them */
  copyFiles(sources?: RegExp): void;
}

/** The keys of `cluster.yaml` that a page or a test sets. */
type Settings = ProjectOptions & { readonly clients?: Clients | undefined };

/** Follows a page in `docs` with a local cluster. */
export class Walkthrough {
  private constructor(
    private readonly page: string,
    readonly project: CliProject,
  ) {}

  /** The caller must dispose of `project`. */
  static async create(page: string): Promise<Walkthrough> {
    const [, name = ""] = /init --target ssh (\w+)/.exec(sectionOf(page, "Create the cluster"))!;
    const walkthrough = new Walkthrough(page, await CliProject.createKept({ name }));
    await walkthrough.define();
    return walkthrough;
  }

  /** Writes `cluster.yaml` with `auth` as `init` does, and with the settings of the page. */
  async define(changes: Settings = {}): Promise<void> {
    const { clients, ...others } = { auth: true, ...this.settings(), ...changes };
    await this.project.define(others);
    if (clients !== undefined)
      appendFileSync(join(this.project.folder, "cluster.yaml"), stringify({ clients }));
  }

  settings(): Settings {
    return this.yaml("Create the cluster") as Settings;
  }

  yaml(heading: string): unknown {
    return parse(blockOf(this.page, heading, "yaml"));
  }

  /** Runs the first shell block below a heading. */
  async follow(heading: string, edit = (block: string) => block): Promise<CliResult> {
    const block = edit(blockOf(this.page, heading, "sh")).replaceAll(/^cdktf-etcd /gm, "$CLI ");
    return expectSuccess(this.project.shell(`set -e\n${block}`));
  }

  /** Runs a command of cdktf-etcd that must succeed. */
  run(...args: string[]): Promise<CliResult> {
    return expectSuccess(this.project.run(args));
  }

  /** Runs etcdctl as the operator. It must succeed. */
  async etcdctl(...args: string[]): Promise<string> {
    return (
      await expectSuccess(this.project.etcdctl([...args, "--dial-timeout=30s", "--command-timeout=30s"]))
    ).stdout;
  }

  configuration({ stdout }: CliResult): PrintedConfiguration {
    const root = join(this.project.folder, "machine");
    const files = [...stdout.matchAll(/^# {3}(\/.+) -> (\/.+)$/gm)].map(([, from = "", to = ""]) => ({
      from,
      to,
    }));
    expect(files, stdout).toHaveLength(3);
    const section = stdout.replaceAll(/^#.*\n/gm, "").trim();
    return {
      section: files.reduce((text, { to }) => text.replaceAll(to, join(root, to)), section),
      copyFiles: (sources = /./) => {
        for (const { from, to } of files.filter((file) => sources.test(file.from))) {
          mkdirSync(dirname(join(root, to)), { recursive: true });
          copyFileSync(from, join(root, to));
        }
      },
    };
  }

  /** Restarts all members, one at a time. */
  async roll(): Promise<void> {
    const before = Object.values(this.project.pids());
    await this.run("roll", "--all", "--yes");
    expect(Object.values(this.project.pids()).filter((pid) => !before.includes(pid))).toHaveLength(3);
  }

  async killLeader(): Promise<void> {
    const lines = (await this.etcdctl("endpoint", "status")).split("\n");
    // The first boolean column is IS LEADER.
    const leader = lines.find((line) => /true|false/.exec(line)?.[0] === "true") ?? "";
    const index = this.project.endpoints().findIndex((endpoint) => leader.startsWith(`${endpoint},`));
    await this.project.signal(`etcd-${index}`, "SIGKILL");
  }
}

function sectionOf(page: string, heading: string): string {
  const text = readFileSync(join(__dirname, "../../../../docs", page), "utf8");
  return text.split(`\n## ${heading}\n`)[1]?.split("\n## ")[0] ?? "";
}

function blockOf(page: string, heading: string, language: "sh" | "yaml"): string {
  const block = sectionOf(page, heading).split(`\n\`\`\`${language}\n`)[1]?.split("\n```")[0];
  if (block === undefined) throw new Error(`docs/${page} has no ${language} block below "${heading}"`);
  return block;
}
