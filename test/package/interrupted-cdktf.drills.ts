/** templates/wait-for-terraform, with the rarer ways to end a command. */
import { describe, expect, test } from "vitest";
import type { CdktfTerminal } from "../support/interrupted-cdktf";
import { DEPLOY, emulator, newTerminal, useTerminals } from "./support/terminals";

useTerminals();

describe("at CDKTF's question", () => {
  const UNCHANGED = { resources: ["base"], isLocked: false };

  /** Deploys the stack `base`, and types a command that asks before it destroys it. */
  async function ask(redirection = ""): Promise<CdktfTerminal> {
    const terminal = await newTerminal();
    await terminal.type(DEPLOY);
    await terminal.type(`npx cdktf destroy STACKS ${redirection}`);
    return terminal;
  }

  test("one Ctrl-C ends the command, and unlocks the state", async () => {
    const terminal = await ask();
    await terminal.shows("Dismiss");
    await terminal.suspend();
    terminal.pressCtrlC();
    await terminal.resume();

    expect(await terminal.exitCode()).not.toBe(0);
    expect(await terminal.state()).toMatchObject({ isLocked: false });
    expect(await terminal.state("base")).toEqual(UNCHANGED);
  });

  test("a closed terminal unlocks the state", async () => {
    const terminal = await ask();
    await terminal.shows("Dismiss");
    await terminal.suspend();
    terminal.close();
    await terminal.resume();

    expect(await terminal.state()).toMatchObject({ isLocked: false });
  });

  test("without a terminal, the command fails, and unlocks the state", async () => {
    const terminal = await ask("</dev/null");

    expect(await terminal.exitCode()).toBe(1);
    expect(await terminal.state()).toMatchObject({ isLocked: false });
  });
});

describe("during a change", () => {
  const INTERRUPTED = { resources: ["first", "slow"], isLocked: false };

  test("cdktf deploy: keeps the state after SIGTERM", async () => {
    const terminal = await newTerminal("S3");
    await terminal.startAndSuspend(DEPLOY);
    terminal.terminate("group");
    await terminal.shows("AbortError");
    await terminal.resume();

    expect(await terminal.exitCode()).not.toBe(0);
    expect(await terminal.state()).toEqual(INTERRUPTED);
  });

  test("cdktf deploy: shows Terraform's advice if it cannot save the state after Ctrl-C", async () => {
    const terminal = await newTerminal("S3");
    await terminal.startAndSuspend(DEPLOY);
    const Bucket = terminal.bucket?.name;
    await emulator.response("s3", "delete_object", { Bucket, Key: "state.tflock" });
    await emulator.response("s3", "delete_object", { Bucket, Key: "state" });
    await emulator.response("s3", "delete_bucket", { Bucket });
    terminal.pressCtrlC();
    await terminal.resume();

    await terminal.shows("terraform state push errored.tfstate");
  });

  test("cdktf deploy: keeps the state if Ctrl-C also ends the reader of its output", async () => {
    const terminal = await newTerminal();
    await terminal.startAndSuspend(`${DEPLOY} 2>&1 | tee deploy.log`);
    terminal.pressCtrlC();
    await terminal.resume();

    expect(await terminal.state()).toEqual(INTERRUPTED);
  });
});
