/** templates/wait-for-terraform, while Terraform holds the lock but has changed nothing. */
import { describe, expect, test } from "vitest";
import type { CdktfTerminal } from "../support/interrupted-cdktf";
import { DEPLOY, newTerminal, useTerminals } from "./support/terminals";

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
