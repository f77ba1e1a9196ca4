import { appendFileSync, mkdirSync, renameSync, writeFileSync } from "node:fs";
import { dirname } from "node:path";
import { expect, test } from "vitest";
import { EXIT } from "../../lib/cli/exit-codes";
import { stateDirOf } from "../../lib/project/folders";
import { memberFolder } from "../../lib/targets/local/process/member-folder";
import { CliProject, STACK } from "../support/cli";
import { cli, inEmptyFolder, runInProcess, writeState } from "../support/in-process";
import { SLOW_MS } from "../support/timeouts";

const entry = (second: number, msg: string, fields: object = {}): string =>
  JSON.stringify({
    level: "info",
    ts: `2026-01-02T04:00:0${second}.000123+0100`,
    caller: "a.go:1",
    msg,
    ...fields,
  });

/** @returns the log file of the first member */
function withLogs(...logs: readonly (readonly string[])[]): string {
  inEmptyFolder();
  writeFileSync("cluster.yaml", "name: demo\ntarget: local\n");
  const files = logs.map((lines, index) => {
    const { logFile } = memberFolder(stateDirOf("demo"), `etcd-${index}`);
    mkdirSync(dirname(logFile), { recursive: true });
    writeFileSync(logFile, lines.map((line) => `${line}\n`).join(""));
    return logFile;
  });
  return files[0] ?? "";
}

test("logs: names the member in each line, keeps other lines, and warns about a missing log", async () => {
  withLogs(
    [entry(1, "first", { id: "8e9e", error: "not found", urls: ["a"] }), "panic: boom", entry(4, "last")],
    [entry(2, "second"), "2026-01-02T03:00:03.000Z\twarn\tconsole format"],
  );
  const { code, stdout, stderr } = await cli("logs");
  expect(stdout.split("\n")).toEqual([
    'etcd-0  2026-01-02T03:00:01.000Z  info   first  id=8e9e error="not found" urls=["a"]',
    "etcd-0  panic: boom",
    "etcd-0  2026-01-02T03:00:04.000Z  info   last",
    "etcd-1  2026-01-02T03:00:02.000Z  info   second",
    "etcd-1  2026-01-02T03:00:03.000Z\twarn\tconsole format",
    "",
  ]);
  expect(stderr).toMatch(/^warning: \S+etcd-2\/etcd.log not found/);
  expect(code).toBe(EXIT.ok);
});

test("logs: keeps the digits of a 64-bit ID", async () => {
  withLogs([entry(1, "revoked").replace("}", ',"lease-id":7587869753155676165}')]);
  expect((await cli("logs", "etcd-0")).stdout).toContain("lease-id=7587869753155676165\n");
});

test("logs: prints the last 100 lines, or all since a time, including those of the renamed file", async () => {
  const file = withLogs(Array.from({ length: 150 }, (_, index) => entry(5, `läuft ${index}`)));
  writeFileSync(`${file}.1`, `${entry(1, "too old")}\n${entry(3, "renamed")}\n`);
  const lines = async (...options: string[]): Promise<string[]> =>
    (await cli("logs", "etcd-0", ...options)).stdout.trimEnd().split("\n");
  expect((await lines())[0]).toBe("2026-01-02T03:00:05.000Z  info   läuft 50");
  const since = await lines("--since", "2026-01-02T03:00:02");
  expect([since.length, since[0]]).toEqual([151, "2026-01-02T03:00:03.000Z  info   renamed"]);
  expect(await lines("--since", "1s")).toEqual([""]);
});

test("logs: a log cannot forge lines, control the terminal or CI, or cause a crash", async () => {
  const deep = entry(1, "deep").replace("}", `,"a":${"[".repeat(8000)}${"]".repeat(8000)}}`);
  const lines = [entry(1, "a\nb\u001b[2J", { "c\n": "\u009b" }), "::error::x\u001b[2J\r", "null", deep];
  withLogs([...lines, entry(1, "time", { ts: 1e99 }), "x".repeat(500_000)]);
  const { code, stdout } = await cli("logs", "etcd-0");
  expect(code).toBe(EXIT.ok);
  expect(stdout.trimEnd().split("\n")).toHaveLength(6);
  expect(stdout).not.toMatch(/(?!\n)\p{Cc}|^::/mu);
  expect(stdout.length).toBeLessThan(50_000);
});

test("logs --follow: prints new lines while other members are idle, and after the file was renamed", async () => {
  const file = withLogs([entry(1, "one")], [], []);
  const actions: Record<string, () => void> = {
    one: () => appendFileSync(file, `${entry(2, "two")}\n`),
    two: () => {
      renameSync(file, `${file}.1`);
      writeFileSync(file, `${entry(3, "three")}\n`);
    },
  };
  const { code, stdout } = await runInProcess(["logs", "--follow"], {
    until: (printed) => {
      actions[/(\w+)\n$/.exec(printed)?.[1] ?? ""]?.();
      return printed.includes("three");
    },
  });
  expect([code, stdout.match(/\w+$/gm)]).toEqual([EXIT.ok, ["one", "two", "three"]]);
});

test.each([
  [["nobody"], EXIT.usage, "no such member: nobody"],
  [["--since", "yesterday"], EXIT.usage, "--since must be a duration"],
  [[], EXIT.external, "use --cluster FILE"],
])("logs %j: fails without a log to print", async (words, exitCode, message) => {
  withLogs();
  const { code, stderr } = await cli("logs", ...words);
  expect(code).toBe(exitCode);
  expect(stderr).toContain(message);
});

test("logs: prints the commands for AWS", async () => {
  inEmptyFolder();
  writeFileSync("cluster.yaml", "name: demo\ntarget: aws\naws: { region: eu-west-1 }\n");
  const ids = { networkInterfaceId: "", dataVolumeId: "", availabilityZone: "" };
  const members = ["a", "b"].map((name) => {
    return { name, endpoint: "", peerUrl: "", address: "", aws: { instanceId: `i-${name}`, ...ids } };
  });
  const network = { vpcId: "", subnetIds: [], routeTableIds: [], securityGroupId: "" };
  const aws = { region: "eu-west-1", bucket: "", sessionManager: true, ...network };
  writeState("aws", { schemaVersion: 2, name: "demo", target: "aws", members, learners: [], aws });
  const { stdout } = await cli("logs", "b", "--follow");
  expect(stdout.match(/(?<=^ {2}).*/gm)).toEqual([
    "aws ssm start-session --region eu-west-1 --target i-b",
    "sudo journalctl --unit=etcd --output=cat --lines=100 --follow",
    "aws ec2 get-console-output --latest --output text --region eu-west-1 --instance-id i-b",
  ]);
});

test(
  "logs: is the advice for a failed start, and ends when its output is closed",
  async () => {
    const project = await CliProject.create({ members: 1, tls: false });
    renameSync(`${project.folder}/cluster.yaml`, `${project.folder}/other.yaml`);
    const run = (line: string) => project.shell(`$CLI ${line} --cluster other.yaml`);
    const follow = async (output: string): Promise<string> => {
      const [, words] = /`cdktf-etcd (logs[^`]*)`/.exec(output.replaceAll(/\s+/g, " ")) ?? [];
      expect(words, output).toBeDefined();
      return (await project.shell(`$CLI ${words}`)).output;
    };
    expect((await run("up")).code).toBe(EXIT.ok);
    const head = await project.shell("$CLI logs --follow --since 1h --cluster other.yaml | true");
    expect(head.stderr).not.toMatch(STACK);

    await project.signal("etcd-0", "SIGKILL");
    const { stdout } = await project.run(["verify", "--endpoints", project.endpoints(1).join()]);
    expect(stdout).toContain("its log");
    expect(stdout).not.toContain("cdktf-etcd logs");

    appendFileSync(
      `${project.folder}/other.yaml`,
      "etcd: { settings: { authToken: 'jwt,sign-method=none' } }\n",
    );
    expect(await follow((await run("up")).output)).toMatch(
      /Z {2}info {3}ready to serve[^]*Z {2}(warn |fatal) /,
    );
  },
  SLOW_MS,
);

test("verify and status: name the command in advice about a log", async () => {
  inEmptyFolder();
  const member = { name: "a", endpoint: "http://127.0.0.1:1", peerUrl: "http://127.0.0.1:2", address: "" };
  writeFileSync("cluster.yaml", "name: demo\ntarget: aws\naws: { region: eu-west-1 }\n");
  writeState("aws", { schemaVersion: 2, name: "demo", target: "aws", members: [member], learners: [] });
  for (const command of ["verify", "status"])
    expect((await cli(command, "-o", "json")).stdout).toMatch(/`cdktf-etcd logs` shows .* the log/);
});
