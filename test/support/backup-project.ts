import { mkdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect } from "vitest";
import { OPERATOR, pkiLayout } from "../../lib/cluster/pki-layout";
import { CliProject, STACK, type ProjectOptions, type RunOptions } from "./cli";
import { patientEtcdctl } from "./patient-etcdctl";
import { expectSuccess } from "./succeeds";
import { LONG_MS } from "./timeouts";

/** On a busy machine, a slow member must not count as a member without a quorum. */
export const LONG_TIMEOUT = "--call-timeout 60s";

/** Returns the options of the `restore` command in the line of advice that has these words. */
export function optionsAfter(words: string, output: string): string {
  const [, options] =
    new RegExp(`${words}.*cdktf-etcd restore ([^\`\n]*)`).exec(output) ?? expect.fail(output);
  return options!;
}

/** A local cluster, and its commands as lines of words. */
export class BackupProject {
  readonly temporaryFolder: string;

  private constructor(readonly cli: CliProject) {
    this.temporaryFolder = join(cli.folder, "tmp");
    mkdirSync(this.temporaryFolder);
  }

  static async create(options: ProjectOptions): Promise<BackupProject> {
    return new BackupProject(await CliProject.create(options));
  }

  async run(line: string, expectedCode = 0, env: RunOptions["env"] = {}): Promise<string> {
    const { code, output } = await this.cli.run(line.split(" "), {
      env: { TMPDIR: this.temporaryFolder, ...env },
      timeoutMs: LONG_MS,
    });
    expect(code, output).toBe(expectedCode);
    expect(output).not.toMatch(STACK);
    return output;
  }

  /** @returns the name of the backup */
  async take(options = LONG_TIMEOUT): Promise<string> {
    return /saved (\S+)/.exec(await this.run(`backup take ${options}`))![1]!;
  }

  async restore(options = ""): Promise<{ output: string; undo: string; revision: number }> {
    const output = await this.run(`restore --yes ${LONG_TIMEOUT} ${options}`.trim());
    const [, undo = ""] = /to undo this, run: cdktf-etcd restore (.*)/.exec(output) ?? [];
    return { output, undo, revision: Number(/revision is now (\d+)/.exec(output)?.[1]) };
  }

  /** Runs `restore` without a backup's name, and follows its advice if the last restore was too recent for that. */
  async restoreLatest(): Promise<string> {
    const { output } = await this.cli.run(["restore", "--dry-run", ...LONG_TIMEOUT.split(" ")]);
    const options = output.includes("24 hours") ? optionsAfter("the latest backup", output) : "";
    return (await this.restore(options)).output;
  }

  etcdctl(line: string): Promise<string> {
    return patientEtcdctl(line.split(" "), async (args) => {
      const { stdout } = await expectSuccess(this.cli.etcdctl(args));
      return stdout;
    });
  }

  async keys(options = ""): Promise<string[]> {
    return (await this.etcdctl(`get /app/ --prefix --keys-only ${options}`.trim()))
      .split("\n")
      .filter(Boolean);
  }

  connection() {
    const { cli } = this;
    const { clientCa, client } = pkiLayout({ name: cli.name, target: "local" });
    const read = (file: string): Buffer => readFileSync(join(cli.folder, file));
    const { certFile, keyFile } = client(OPERATOR);
    return {
      endpoints: cli.endpoints(1),
      tls: { ca: read(clientCa.certFile), cert: read(certFile), key: read(keyFile) },
    };
  }

  pathOf(backup: string): string {
    return join(`${this.cli.stateDir}.backups`, backup);
  }
}
