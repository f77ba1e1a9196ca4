/** templates/wait-for-terraform, with the packages of this checkout. Terraform is real, S3 is emulated. */
import { randomUUID } from "node:crypto";
import { readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { afterAll, beforeAll, describe, expect, inject, test } from "vitest";
import { Emulator } from "../support/aws/emulator";
import { printed } from "../support/aws/shared-steps";
import { CdktfTerminal, expectCtrlCKeepsState, WAITING } from "../support/interrupted-cdktf";
import { NetworkNamespace } from "../support/network/network-namespace";
import { temporaryFolder } from "../support/temporary-folder";

const DEPLOY = "npx cdktf deploy STACKS --auto-approve";
const INTERRUPTED = { resources: ["first", "slow"], isLocked: false };

let namespace: NetworkNamespace;
let emulator: Emulator;
beforeAll(async () => {
  namespace = await NetworkNamespace.create();
  emulator = await Emulator.start(namespace, "us-east-1");
});
afterAll(() => namespace?.remove());

async function newTerminal(backend: "a file" | "S3" = "a file"): Promise<CdktfTerminal> {
  const folder = temporaryFolder("interrupted", inject("runFolder"));
  symlinkSync(resolve("node_modules"), join(folder, "node_modules"));
  writeFileSync(join(folder, "package.json"), "{}");
  writeFileSync(join(folder, "cdktf.json"), readFileSync("cdktf.json"));
  if (backend === "a file") return new CdktfTerminal(folder, namespace);

  const name = randomUUID();
  await emulator.response("s3", "create_bucket", { Bucket: name });
  return new CdktfTerminal(folder, namespace, { emulator, name });
}

describe.each(["a file", "S3"] as const)("with the state in %s", (backend) => {
  test("cdktf deploy and destroy: keep the state after Ctrl-C, fail, and start no other stack", async () => {
    const terminal = await newTerminal(backend);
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

  test("cdktf deploy: keeps the state after SIGTERM", async () => {
    const terminal = await newTerminal(backend);
    await terminal.startAndSuspend(DEPLOY);
    terminal.terminate("group");
    await terminal.shows("AbortError");
    await terminal.resume();

    expect(await terminal.exitCode()).not.toBe(0);
    expect(await terminal.state()).toEqual(INTERRUPTED);
  });

  test("cdktf deploy: keeps the state if the terminal is closed", async () => {
    const terminal = await newTerminal(backend);
    await terminal.startAndSuspend(DEPLOY);
    terminal.close();
    await terminal.resume();

    expect(await terminal.state()).toEqual(INTERRUPTED);
  });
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

test("docs/aws.md: the command for CI ends after Terraform", async () => {
  const command = printed(/[\w./]+cdktf deploy --auto-approve/, readFileSync("docs/aws.md", "utf8"));
  const terminal = await newTerminal();
  await terminal.startAndSuspend(`${command} STACKS </dev/null >deploy.log 2>&1`);
  terminal.terminate("process");
  await terminal.resume();

  expect(await terminal.exitCode()).toBe(1);
  expect(await terminal.state()).toEqual(INTERRUPTED);
});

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
