import { resolve } from "node:path";
import { expect } from "vitest";
import { TIMEOUT_VARIABLE } from "../../../lib/terraform/deploy-variables";
import { lastScreen, type Shell } from "../aws/shared-steps";
import type { CliResult } from "../cli";
import { expectSuccess } from "../succeeds";
import { HANG_MS } from "../timeouts";
import type { Lab } from "./lab";

/** A user's shell in the lab's project, set up as in the README. The machines follow what its commands do in AWS. */
export class Terminal implements Shell {
  /** @param setup a clone has `cdktf-etcd` in `PATH`, but an installed package needs `npx` */
  constructor(
    private readonly lab: Lab,
    private readonly setup: "clone" | "package" = "clone",
  ) {}

  /** @returns the output */
  async succeeds(line: string): Promise<string> {
    const explain = async (output: string): Promise<string> =>
      [`$ ${line}`, lastScreen(output), ...(await this.lab.problems())].join("\n");
    return (await expectSuccess(this.run(line), explain)).output;
  }

  /** @returns the output */
  async fails(line: string): Promise<string> {
    const { code, output } = await this.run(line);
    expect(code, `$ ${line}\n${lastScreen(output)}`).toBeGreaterThan(0);
    return output;
  }

  private run(line: string): Promise<CliResult> {
    const env = {
      BIN: resolve("bin"),
      [TIMEOUT_VARIABLE]: `${HANG_MS / 1000}s`,
    };
    const script = this.setup === "clone" ? `PATH="$BIN:$PATH"; ${line}` : line;
    return this.lab.syncDuring(this.lab.project.shell(script, env));
  }
}
