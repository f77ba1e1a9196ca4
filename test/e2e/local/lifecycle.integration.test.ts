/** A local cluster from the first `up` to `down --delete-data`. Each test continues where the previous one ended. */
import { once } from "node:events";
import { chmodSync, existsSync, readFileSync, renameSync, rmSync, statSync } from "node:fs";
import { createServer } from "node:net";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test, vi } from "vitest";
import { EXIT } from "../../../lib/cli/exit-codes";
import { OPERATOR, pkiLayout } from "../../../lib/cluster/pki-layout";
import { isRunning } from "../../../lib/targets/local/process/record";
import { CliProject, STACK, type CliResult } from "../../support/cli";
import { stopAfterFailure } from "../../support/stop-after-failure";
import { SLOW_MS } from "../../support/timeouts";

const MEMBERS = ["etcd-0", "etcd-1", "etcd-2"];
const layout = pkiLayout({ name: "demo", target: "local" });

let project: CliProject;
let umask: number;
beforeAll(async () => {
  // The default of many distributions: the group can change new files.
  umask = process.umask(0o002);
  project = await CliProject.createKept({ name: "demo" });
});
afterAll(() => {
  process.umask(umask);
  return project.dispose();
}, SLOW_MS);

const at = (file: string): string => join(project.folder, file);
const modeOf = (file: string): number => statSync(at(file)).mode & 0o777;
const kept = async (): Promise<string> =>
  (await project.etcdctl(["get", "/kept", "--print-value-only"])).stdout;

async function up(): Promise<CliResult> {
  const result = await project.run(["up"]);
  expect(result.code, result.output).toBe(0);
  expect(result.stdout).toContain("cluster demo on this machine is healthy");
  return result;
}

/**
 * Lines of an output, without what differs in each run: numbers, the leader, the width of columns, and the number of
 * warnings.
 */
const linesOf = (text: string): string[] =>
  text.split("\n").map((line) =>
    line
      .trim()
      .replaceAll(/\d[\d.]*/g, "N")
      .replaceAll(/\b(leader|follower)\b/g, "ROLE")
      .replaceAll(/ +/g, " ")
      .replace(/healthy: .*/, "healthy"),
  );

/** The output that a page shows between two markers, without the line that says where etcd was found. */
function shown(page: string, name: string): string[] {
  const block = new RegExp(`<!-- output:${name} -->\\s+\`\`\`text\\n(.*?)\`\`\``, "s").exec(
    readFileSync(page, "utf8"),
  );
  return linesOf(block?.[1] ?? "no such output").filter((line) => !line.startsWith("etcd N "));
}

describe("a local cluster", { timeout: SLOW_MS }, () => {
  stopAfterFailure();

  test("up: creates certificates, starts the members and verifies them", async () => {
    const { stdout, output } = await up();
    expect(Object.keys(project.pids())).toEqual(MEMBERS);
    expect(linesOf(stdout)).toEqual(expect.arrayContaining(shown("docs/tutorial.md", "up")));
    expect(stdout).toContain("created 12 certificates in pki/demo.local\n");
    // Each line is printed only once.
    for (const text of [`etcd ${project.etcd.release} from PATH`, "etcd-0: started", "is healthy: "])
      expect(stdout.split(text)).toHaveLength(2);
    expect(output).not.toMatch(STACK);
    expect(modeOf(layout.server("etcd-0").keyFile)).toBe(0o600);
    expect(modeOf(".cdktf-etcd")).toBe(0o700);
    // Local clusters do not need Terraform.
    expect(project.created()).toEqual([".cdktf-etcd", "pki"]);
  });

  test("verify: prints what docs/checks.md shows if a member was killed", async () => {
    await project.signal("etcd-1", "SIGKILL");
    // This succeeds when the other members have a leader.
    await vi.waitFor(async () => expect((await project.etcdctl(["put", "/kept", "yes"])).code).toBe(0), {
      timeout: 60_000,
    });
    const { stdout } = await project.run(["verify", "--call-timeout", "20s"]);
    expect(linesOf(stdout)).toEqual(expect.arrayContaining(shown("docs/checks.md", "unhealthy")));
  });

  test("up: restarts two members that were killed, and creates a missing certificate", async () => {
    const { "etcd-2": running } = project.pids();
    const { certFile, keyFile } = layout.server("etcd-2");
    for (const file of [certFile, keyFile]) rmSync(at(file));
    await project.signal("etcd-0", "SIGKILL");
    chmodSync(at(".cdktf-etcd"), 0o775);
    expect((await up()).stdout).toContain("created 1 certificate in pki/demo.local\n");
    expect(Object.keys(project.pids())).toEqual(MEMBERS);
    expect(project.pids()["etcd-2"]).toBe(running);
    expect(await kept(), "lost write").toBe("yes\n");
    expect(modeOf(".cdktf-etcd")).toBe(0o700);
  });

  test("down: stops all members and keeps their data", async () => {
    const before = Object.values(project.running());
    const { code, stdout, output } = await project.run(["down"]);
    expect(code, output).toBe(0);
    expect(before.map(isRunning)).toEqual([false, false, false]);
    for (const member of MEMBERS)
      expect(stdout).toMatch(
        new RegExp(`${member}: .* stopped, data kept in \\.cdktf-etcd/demo/members/${member}/data \\(`),
      );
    expect((await project.run(["status"])).stderr).toContain("cluster demo on this machine is not deployed");
  });

  test("up: fails if another program uses a port, and starts with the same data when the port is free", async () => {
    const other = createServer().listen(project.firstPort + 5, "127.0.0.1");
    await once(other, "listening");
    const failed = await project.run(["up"]);
    other.close();
    expect(failed.code, failed.output).toBe(EXIT.external);
    const problem = `etcd-2: port ${project.firstPort + 5} is in use\n  stop the program that uses it; local.peerPort of an existing cluster cannot be changed`;
    expect(failed.output.split(problem)).toHaveLength(2);
    expect(project.running()).toEqual({});
    await up();
    expect(await kept(), "lost write").toBe("yes\n");
  });

  test("up: advises down if a member runs without its record, which down then stops", async () => {
    await project.shell("rm .cdktf-etcd/demo/members/etcd-1/process.json");
    expect((await project.run(["up"])).stderr).toContain(
      "run `cdktf-etcd down`, then the same command again",
    );
    await project.succeeds("down");
    await up();
    expect(await kept(), "lost write").toBe("yes\n");
  });

  test("up: restarts the members if the CAs were replaced", async () => {
    const before = project.pids();
    renameSync(at("pki"), at("pki-before"));
    await up();
    const withNewCas = project.pids();
    for (const [name, pid] of Object.entries(withNewCas)) expect(pid).not.toBe(before[name]);
    const { certFile, keyFile } = layout.client(OPERATOR);
    const old = ["--cert", `pki-before/${certFile.slice(4)}`, "--key", `pki-before/${keyFile.slice(4)}`];
    expect((await project.run(["status", ...old])).code).toBe(EXIT.unhealthy);
  });

  test("up: names a changed setting, and restarts the members with it", async () => {
    const tls = { tlsMaxVersion: "TLS1.2" } as const;
    await project.define({
      etcd: {
        settings: {
          heartbeatInterval: 120,
          electionTimeout: 1200,
          ...tls,
          quotaBackendBytes: "64MiB",
          logLevel: "warn",
        },
      },
    });
    const changes = async (): Promise<string> =>
      (await project.run(["up", "--dry-run"])).stdout.replaceAll(/\s+/g, " ");
    const before = await changes();
    expect(before).toMatch(/tlsMaxVersion \w+ → TLS1\.2/);
    expect(before).toContain("logLevel info → warn");
    for (const member of MEMBERS) expect(before).toContain(`${member}: restart`);
    await up();
    expect(await changes()).toContain("no changes");
    for (const pid of Object.values(project.pids()))
      expect(readFileSync(`/proc/${pid}/environ`, "utf8").split("\0")).toContain(
        "ETCD_HEARTBEAT_INTERVAL=120",
      );
    const { stdout } = await project.etcdctl(["endpoint", "status", "-w", "json"]);
    expect(JSON.parse(stdout)).toMatchObject(MEMBERS.map(() => ({ Status: { dbSizeQuota: 64 * 2 ** 20 } })));
  });

  test("down --delete-data: deletes the data, but not the certificates", async () => {
    const { code, stdout, output } = await project.run(["down", "--delete-data"]);
    expect(code, output).toBe(0);
    expect(stdout).toContain("deleted .cdktf-etcd/demo");
    expect(stdout).toContain("kept the certificates in pki/demo.local");
    expect(existsSync(project.stateDir)).toBe(false);
    expect(existsSync(at(layout.clientCa.keyFile))).toBe(true);
  });
});
