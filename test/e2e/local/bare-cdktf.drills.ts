/** Rare states of a local cluster that `cdktf` has deployed. The tests are a chain. */
import { rm } from "node:fs/promises";
import { afterAll, beforeAll, describe, expect, test, vi } from "vitest";
import { cdktfJson } from "../../support/aws/aws-project";
import { CliProject } from "../../support/cli";
import { freePortRange } from "../../support/free-ports";
import { stopAfterFailure } from "../../support/stop-after-failure";
import { succeeds } from "../../support/succeeds";
import { SLOW_MS } from "../../support/timeouts";

const MEMBERS = ["etcd-0", "etcd-1", "etcd-2"];

let project: CliProject;
beforeAll(async () => {
  project = await CliProject.createKept({ name: "bare" });
  await project.write("cdktf.json", cdktfJson(project.folder));
  await succeeds(project.cdktf(["deploy", "--auto-approve"]));
}, SLOW_MS);
afterAll(() => project.dispose(), SLOW_MS);

describe("cdktf", { timeout: SLOW_MS }, () => {
  stopAfterFailure();

  test("synth: works without glibc, as on Alpine", async () => {
    await project.write("musl.cjs", "process.report.getReport = () => ({ header: {} });");
    const env = { NODE_OPTIONS: "--require ./musl.cjs" };
    const { code, output } = await project.cdktf(["synth"], { env });
    expect(code, output).toBe(0);
  });

  test("up and roll: fail if a voting member has never started", async () => {
    const peerUrl = `http://127.0.0.1:${await freePortRange(1)}`;
    const add = ["member", "add", "stranger", `--peer-urls=${peerUrl}`];
    // etcd accepts new members only after its members have been connected for five seconds.
    const stranger = await vi.waitUntil(
      async () => /Member +([0-9a-f]+) added/.exec((await project.etcdctl(add)).output)?.[1],
      { timeout: 30_000, interval: 500 },
    );
    const before = project.pids();
    const roll = await project.run(["roll", "--all"]);
    expect(roll.code, roll.output).toBe(4);
    expect(project.pids()).toEqual(before);
    expect(roll.stderr).toContain(`would lose its quorum: the member at ${peerUrl} has never joined`);

    const up = await project.run(["up", "--timeout", "10s"]);
    expect(up.code, up.output).toBe(1);
    expect(up.stdout).toContain("cluster bare on this machine is unhealthy");
    expect(up.stdout).toContain(peerUrl);
    expect((await project.etcdctl(["member", "remove", stranger])).code).toBe(0);
  });

  test("deploy: restarts a member whose process record was lost", async () => {
    await project.signal("etcd-1", "SIGKILL");
    await rm(project.memberFolder("etcd-1").recordFile);
    const { code, output } = await project.cdktf(["deploy", "--auto-approve"]);
    expect(code, output).toBe(0);
    expect(output).toContain("cluster bare on this machine is healthy");
    expect(Object.keys(project.running())).toEqual(MEMBERS);
    const again = await project.cdktf(["diff"]);
    expect(again.output).toContain("No changes.");
  });

  test("deploy: fails if enabling authentication would lock an application out, and names roll, which asks", async () => {
    await project.define({ auth: false });
    await project.succeeds("up", "--yes");
    await project.succeeds("pki", "issue", "--client", "app");
    await project.define({ auth: true });
    const { code, output } = await project.cdktf(["deploy", "--auto-approve"]);
    expect(code, output).toBe(1);
    expect(output).toMatch(/will be locked out: app[^]*run `cdktf-etcd roll --cluster cluster.yaml`/);
    await project.succeeds("etcdctl", "--client", "app", "put", "/app/colour", "green");
    const before = project.pids();
    const roll = await project.run(["roll", "--cluster", "cluster.yaml", "--yes"]);
    expect(roll.code, roll.output).toBe(0);
    expect(roll.stdout).toContain("enabled authentication");
    expect(project.pids()).toEqual(before);
    expect((await project.cdktf(["deploy", "--auto-approve"])).code).toBe(0);
  });
});
