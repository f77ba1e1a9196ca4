/** Texts of a server that tries to control the terminal, or to run commands of a CI system. */
import { execFile } from "node:child_process";
import { writeFileSync } from "node:fs";
import { promisify } from "node:util";
import { afterAll, beforeAll, beforeEach, expect, test, vi } from "vitest";
import { EXIT } from "../../lib/cli/exit-codes";
import type { VerificationReport } from "../../lib/verification";
import { formats } from "../../lib/verification/printers";
import { defaultEtcd } from "../support/etcd";
import { cli, inEmptyFolder, writeState, type InProcessResult } from "../support/in-process";
import { failingServer, type Listener } from "../support/network/listeners";
import { RawCluster } from "../support/raw-cluster";
import { skipWithout } from "../support/skip";

const HOSTILE = [
  "a\u001b[31mb\u001b]0;title\u0007c\u009b2Jd\u202ee\u2066f",
  "::error::g ::add-path::h",
  "##vso[task.setvariable variable=PATH]i ##[add-path]j\r::warning::k\u0085::error::l\u2028m",
].join("\n");

let failing: Listener;
let etcd: RawCluster;
beforeAll(async () => {
  failing = await failingServer(HOSTILE);
  etcd = await RawCluster.start({ binaries: await defaultEtcd(), size: 1 });
  await etcd.etcdctl(["user", "add", HOSTILE, "--new-user-password", "secret"]);
  await etcd.etcdctl(["role", "add", HOSTILE]);
  await etcd.etcdctl(["role", "grant-permission", HOSTILE, "read", HOSTILE]);
  await etcd.etcdctl(["user", "grant-role", HOSTILE, HOSTILE]);
  const instance = { endpoint: HOSTILE, metadata: { text: HOSTILE } };
  await etcd.etcdctl(["put", "/micro/evil/1", JSON.stringify(instance)]);
  await etcd.etcdctl(["put", `/micro/evil/${HOSTILE}`, HOSTILE]);
  await etcd.etcdctl(["put", HOSTILE, HOSTILE]);
});
afterAll(() => Promise.all([failing?.stop(), etcd?.stop()]));

beforeEach(() => void inEmptyFolder());

function expectHarmless({ stdout, stderr }: InProcessResult): void {
  const output = stdout + stderr;
  expect(output).not.toMatch(/[^\n\t\P{Cc}]|[\p{Zl}\p{Zp}\p{Bidi_Control}]/u);
  expect(output).not.toMatch(/##\w*\[/);
  const commands = output.split("\n").filter((line) => /^\s*::.*::/.test(line));
  expect(commands).toEqual([]);
}

test.each([
  "status",
  ...formats.map((format) => `verify --output ${format}`),
  "verify --wait 1s",
  "grant",
  "grant my-app",
  "services list",
])("%s: escapes the error messages of the server", async (command) => {
  const result = await cli(...command.split(" "), "--endpoints", failing.endpoint, "--call-timeout", "20s");
  expect(result.code).not.toBe(0);
  expect(result.stdout + result.stderr).toMatch(/error|fail/);
  expectHarmless(result);
});

test.each([
  "grant",
  "grant --output json",
  "services list",
  "services list --output json",
  "status --output json",
])("%s: escapes the names in etcd", async (command) => {
  const result = await cli(...command.split(" "), "--endpoints", etcd.endpoints[0]!, "--call-timeout", "20s");
  expect(result.code, result.stderr).toBe(0);
  expectHarmless(result);
  if (command === "grant --output json")
    expect(JSON.parse(result.stdout)).toMatchObject({ users: [{ user: HOSTILE }] });
});

test.each(["shell", "json", "typescript", "go", "python"])(
  "connect --output %s: rejects the endpoints of a manipulated state",
  async (format) => {
    writeFileSync("cluster.yaml", "name: demo\ntarget: local\n");
    const member = { name: HOSTILE, endpoint: `http://h:1/${HOSTILE}`, peerUrl: "http://h:2", address: "h" };
    writeState("local", { schemaVersion: 2, name: "demo", target: "local", members: [member], learners: [] });
    const result = await cli("connect", "--output", format);
    expectHarmless(result);
    expect(result.code).toBe(EXIT.usage);
    vi.stubEnv("ETCDCTL_USER", HOSTILE);
    expectHarmless(await cli("status"));
  },
);

test("escapes unknown commands and options", async () => {
  for (const args of [[HOSTILE], ["status", `--${HOSTILE}`]]) {
    const result = await cli(...args);
    expect(result.stderr).toMatch(/^error: unknown (command|option)/);
    expectHarmless(result);
  }
});

test("verify: suggests a command that revokes the access of a user with any name", async (context) => {
  skipWithout(context, "bash");
  const name = `it's\\ ${HOSTILE}`;
  await etcd.etcdctl(["user", "add", name, "--new-user-password", "secret"]);
  await etcd.etcdctl(["user", "grant-role", name, "root"]);
  const args = ["--output", "json", "--endpoints", etcd.endpoints[0]!, "--call-timeout", "20s"];
  const report = JSON.parse((await cli("verify", ...args)).stdout) as VerificationReport;
  const { remedy = "" } = report.checks.find(({ id }) => id === "full-access")!.results[0]!;
  const command = /`cdktf-etcd (etcdctl .*)`\. Then/.exec(remedy)![1]!;
  const { stdout } = await promisify(execFile)(
    "bash",
    ["-c", `etcdctl() { printf %s "\${@: -2:1}"; }; ${command}`],
    {
      env: { LC_ALL: "C.UTF-8" },
    },
  );
  expect(stdout).toBe(name);
});
