/** How registrations behave when their process exits. The fault matrix covers killed and suspended processes. */
import { spawn, type ChildProcess } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { packageRoot } from "../../lib/common/package-root";
import { defaultEtcd } from "../support/etcd";
import { DiscoveryFixture } from "./support/discovery-fixture";

let fixture: DiscoveryFixture;
beforeAll(async () => {
  fixture = await DiscoveryFixture.start(await defaultEtcd(), { tls: {} });
});
afterAll(() => fixture?.stop());

interface Program {
  readonly child: ChildProcess;
  readonly output: () => string;
  /** `[code, signal]` */
  readonly exit: Promise<unknown[]>;
  readonly entry: () => Promise<unknown>;
}

async function start(mode: string): Promise<Program> {
  const { clientAuthority, operator } = fixture.cluster.secrets!;
  const files = [clientAuthority.caFile, operator.certFile, operator.keyFile];
  const program = join(__dirname, "support", "program.ts");
  const args = ["bin/run.js", program, fixture.cluster.endpoints.join(","), mode, ...files];
  const child = spawn(process.execPath, args, { cwd: packageRoot(), stdio: ["pipe", "pipe", "inherit"] });
  onTestFinished(() => void child.kill("SIGKILL"));
  let output = "";
  child.stdout.on("data", (chunk: Buffer) => (output += chunk.toString()));
  const exit = once(child, "exit");
  await expect.poll(() => output, { timeout: 30_000 }).toContain("registered\n");
  return { child, output: () => output, exit, entry: () => fixture.entry(`/micro/program/${mode}`) };
}

test.each([
  ["SIGTERM", "only waits"],
  ["SIGINT", "only waits"],
  ["SIGTERM", "has a child"],
  ["SIGTERM", "waits for another registration"],
] as const)("registration: %s withdraws it and ends a process that %s", async (signal, mode) => {
  const { child, exit, entry } = await start(mode);
  expect(await entry()).toBeDefined();
  child.kill(signal);
  expect(await exit).toEqual([null, signal]);
  expect(await entry()).toBeUndefined();
});

test("registration: SIGTERM withdraws it, and does not end a process that handles the signal itself", async () => {
  const { child, output, exit, entry } = await start("listens to SIGTERM");
  child.kill("SIGTERM");
  await expect.poll(output, { timeout: 10_000 }).toContain("withdrawn");
  expect(output()).toContain("SIGTERM received");
  expect(await entry()).toBeUndefined();
  expect([child.exitCode, child.signalCode]).toEqual([null, null]);
  // All listeners are removed.
  child.kill("SIGTERM");
  expect(await exit).toEqual([null, "SIGTERM"]);
});

test("registration: with frozen members, a process exits after close() and after a second SIGTERM", async () => {
  const [closing, terminated] = await Promise.all([start("closes its registry"), start("only waits")]);
  const { members } = fixture.cluster;
  members.forEach((member) => member.freeze());
  onTestFinished(() => members.forEach((member) => member.thaw()));
  closing.child.stdin?.write("close\n");
  terminated.child.kill("SIGTERM");
  const again = setInterval(() => terminated.child.kill("SIGTERM"), 200);
  expect(await terminated.exit).toEqual([null, "SIGTERM"]);
  clearInterval(again);
  expect(await closing.exit).toEqual([0, null]);
});
