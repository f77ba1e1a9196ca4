/** templates/wait-for-terraform, with the packages of this checkout. Terraform is real, S3 is emulated. */
import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { printed } from "../support/aws/shared-steps";
import { expectCtrlCKeepsState, WAITING } from "../support/interrupted-cdktf";
import { DEPLOY, newTerminal, useTerminals } from "./support/terminals";

const INTERRUPTED = { resources: ["first", "slow"], isLocked: false };

useTerminals();

// e2e/aws/edits.drills.ts presses Ctrl-C with the state in S3.
test("cdktf deploy and destroy: keep the state after Ctrl-C, fail, and start no other stack", async () => {
  const terminal = await newTerminal();
  await expectCtrlCKeepsState(terminal);
  await terminal.type(DEPLOY);
  expect(await terminal.exitCode(), terminal.output).toBe(0);
  expect(terminal.output).not.toContain(WAITING);

  // npx would hide the exit code.
  await terminal.startAndSuspend("node_modules/.bin/cdktf destroy STACKS --auto-approve");
  terminal.pressCtrlC();
  await terminal.shows(WAITING);
  terminal.pressCtrlC();
  await terminal.resume();

  expect(await terminal.exitCode()).toBe(1);
  expect(await terminal.state()).toEqual(INTERRUPTED);
  expect(await terminal.state("base")).toEqual({ resources: ["base"], isLocked: false });
});

test("cdktf deploy: keeps the state if the terminal is closed", async () => {
  const terminal = await newTerminal();
  await terminal.startAndSuspend(DEPLOY);
  terminal.close();
  await terminal.resume();

  expect(await terminal.state()).toEqual(INTERRUPTED);
});

test("docs/aws.md: the command for CI ends after Terraform", async () => {
  const command = printed(/[\w./]+cdktf deploy --auto-approve/, readFileSync("docs/aws.md", "utf8"));
  const terminal = await newTerminal();
  await terminal.startAndSuspend(`${command} STACKS </dev/null >deploy.log 2>&1`);
  terminal.terminate("process");
  await terminal.resume();

  expect(await terminal.exitCode()).toBe(1);
  expect(await terminal.state()).toEqual(INTERRUPTED);
});
