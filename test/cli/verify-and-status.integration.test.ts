/** `verify` and `status` with an etcd that cdktf-etcd did not deploy. */
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { stripVTControlCharacters } from "node:util";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { jsonSchemaVersion } from "../../lib/verification/printers/json";
import { CLI, CliProject, STACK } from "../support/cli";
import { defaultEtcd } from "../support/etcd";
import { freePortRange } from "../support/free-ports";
import { RawCluster } from "../support/raw-cluster";

const COLOR = /\u001b\[3\dm/;

let etcd: RawCluster;
let project: CliProject;
let endpointOptions: string[];
beforeAll(async () => {
  project = await CliProject.createKept();
  etcd = await RawCluster.start({ binaries: await defaultEtcd(), size: 1 });
  // On a busy machine, a healthy member can take longer than the default.
  endpointOptions = ["--endpoints", etcd.endpoints.join(","), "--call-timeout", "20s"];
});
afterAll(async () => {
  await etcd.stop();
  await project.dispose();
});

describe("verify and status", () => {
  test("work with --endpoints, without a definition", async () => {
    const { code, stdout } = await project.run(["verify", ...endpointOptions, "--cluster", "nowhere.yaml"]);
    expect(code, stdout).toBe(0);
    expect(stdout).toContain("the cluster is healthy");
    expect(project.created()).toEqual([]);
  });

  test("print only JSON to stdout, and progress to stderr", async () => {
    const verified = await project.run(["verify", ...endpointOptions, "--output", "json", "--wait"]);
    expect(JSON.parse(verified.stdout)).toMatchObject({
      schemaVersion: jsonSchemaVersion,
      verdict: "healthy",
      endpoints: [{ endpoint: etcd.endpoints[0] }],
    });
    expect(verified.stderr).toBe("");

    const status = await project.run(["status", ...endpointOptions, "--output", "json"]);
    expect(JSON.parse(status.stdout)).toMatchObject({
      schemaVersion: jsonSchemaVersion,
      endpoints: [{ status: { isLeader: true } }],
    });
    expect(status.stderr).toBe("");
  });
});

describe("output", () => {
  test.each(["--help", "verify", "status"])(
    "%s exits with 0 if standard output is closed",
    async (command) => {
      const words = [command, ...(command === "verify" || command === "status" ? endpointOptions : [])].join(
        " ",
      );
      // The reader exits first, so that writing fails with EPIPE.
      const { stdout, stderr } = await project.shell(
        `{ sleep 0.3; $CLI ${words}; echo "exit $?" >&2; } | exec true`,
      );
      expect(stdout).toBe("");
      expect(stderr).toMatch(/exit 0\n$/);
      expect(stderr).not.toMatch(STACK);
      expect(stderr).not.toContain("EPIPE");
    },
  );

  test("that cannot be written causes an error", async () => {
    const { code, stderr } = await project.shell("exec $CLI --help >/dev/full");
    expect(code).toBe(4);
    expect(stderr).toMatch(/^error: cannot write the output: .*ENOSPC/);
    expect(stderr).not.toMatch(STACK);
  });

  test("has colors only on a terminal, and not with NO_COLOR", async () => {
    const quick = ["verify", ...endpointOptions, "--checks", "raft-term"];
    const inTerminal = async (env: Record<string, string | undefined>): Promise<string> => {
      const command = [process.execPath, ...CLI, ...quick].join(" ");
      const words = ["script", "--quiet", "--flush", "--return", "--command", command, "/dev/null"];
      const { code, output } = await project.startProgram(words, {
        env: { SHELL: "/bin/sh", TERM: "xterm", ...env },
      }).result;
      expect(code, output).toBe(0);
      expect(stripVTControlCharacters(output)).toContain("is healthy");
      return output;
    };
    expect(await inTerminal({})).toMatch(COLOR);
    expect(await inTerminal({ NO_COLOR: "1" })).not.toMatch(COLOR);
    expect(await inTerminal({ NO_COLOR: "" })).toMatch(COLOR);
    expect((await project.run(quick)).stdout).not.toMatch(COLOR);
    const forced = await project.run(quick, { env: { FORCE_COLOR: "1", NO_COLOR: "1" } });
    expect(forced.stdout).toMatch(COLOR);
  });

  test("can also be written to files", async () => {
    const reports = ["json=report.json", "prometheus=etcd.prom"];
    const { code, output } = await project.run([
      "verify",
      ...endpointOptions,
      ...reports.flatMap((one) => ["--report", one]),
    ]);
    expect(code, output).toBe(0);
    const kept = (file: string): string => readFileSync(join(project.folder, file), "utf8");
    expect(JSON.parse(kept("report.json"))).toMatchObject({ verdict: "healthy" });
    expect(kept("etcd.prom")).toMatch(/^# HELP /m);
    expect(readdirSync(project.folder).filter((name) => name.endsWith(".tmp"))).toEqual([]);
  });

  test("of verify --wait ends immediately on Ctrl-C", async () => {
    const unreachable = `http://127.0.0.1:${await freePortRange(1)}`;
    const verify = project.start(["verify", "--endpoints", unreachable, "--wait", "10m"]);
    await expect.poll(() => verify.output(), { timeout: 20_000 }).toContain("connection refused");
    process.kill(-verify.child.pid!, "SIGINT");
    const { code, stderr, stdout } = await verify.result;
    expect(code).toBe(130);
    expect(stderr).toMatch(/interrupted\n$/);
    expect(stdout).toBe("");
  });
});
