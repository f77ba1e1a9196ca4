/** Changes a cluster while an application writes. Each `up` is killed halfway, and then run again. */
import { afterAll, beforeAll, describe, expect, test, vi } from "vitest";
import { DEFAULT_RELEASE } from "../../../lib/cluster/etcd-release";
import { newestRelease } from "../../support/etcd";
import { stopAfterFailure } from "../../support/stop-after-failure";
import { LONG_MS, SLOW_MS } from "../../support/timeouts";
import { ChangingCluster, type Definition } from "./support/changing-cluster";

const PREVIOUS = newestRelease("3.6");

let cluster: ChangingCluster;
beforeAll(async () => {
  cluster = await ChangingCluster.start({ members: 1, release: PREVIOUS });
}, SLOW_MS);
afterAll(() => cluster?.dispose(), SLOW_MS);

describe("up", { timeout: LONG_MS }, () => {
  stopAfterFailure();

  test.each<[string, Definition]>([
    ["1 → 3 members", { members: 3, release: PREVIOUS }],
    ["3 → 5 members, and an upgrade to the default release", { members: 5, release: DEFAULT_RELEASE }],
    [
      "5 → 3 members, and a changed setting",
      { members: 3, release: DEFAULT_RELEASE, etcd: { settings: { snapshotCount: 5000 } } },
    ],
  ])("%s: no acknowledged write is lost", (_title, definition) => cluster.change(definition));

  test("backup list: has the backup that up took before the upgrade", async () => {
    const { project, output } = cluster;
    const [, name] = /saved (before-upgrade_\S+\.db\.gz)/.exec(output) ?? expect.fail(output);
    expect(await project.succeeds("backup", "list", "--output", "json")).toContain(`"${name}"`);
  });

  test("roll: starts a member again that fails meanwhile", async () => {
    const { project } = cluster;
    const rolling = project.start(["roll", "--all"]);
    await vi.waitUntil(() => rolling.output().includes(": started as"), { timeout: SLOW_MS, interval: 5 });
    const [, started] = /(\S+): started as/.exec(rolling.output())!;
    const other = Object.keys(project.pids()).find((name) => name !== started)!;
    await project.signal(other, "SIGKILL");
    const { code, output } = await rolling.result;
    expect(code, output).toBe(0);
    await cluster.expectAllWrites();
  });

  test("a downgrade from the default release: no acknowledged write is lost", () =>
    cluster.change({ members: 3, release: PREVIOUS }));

  test("defrag: does not wait if the user has no access", async () => {
    const { project } = cluster;
    await project.succeeds("pki", "issue", "--client", "stranger");
    const files = "pki/e2e.local/clients/stranger";
    const denied = await project.run(["defrag", "--cert", `${files}.crt`, "--key", `${files}.key`]);
    const [, advised = ""] = /`cdktf-etcd (grant.*?)`/.exec(denied.stderr) ?? [];
    expect(await project.succeeds(...advised.split(" "))).toContain("users with full access");

    await project.etcdctl(["user", "revoke-role", "operator", "root"]);
    const { code, output } = await project.run(["defrag", "--timeout", "1h"]);
    expect(code, output).toBe(4);
    expect(output).toContain("use --user with a user who has the role root");
  });
});
