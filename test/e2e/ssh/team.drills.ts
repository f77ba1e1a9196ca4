/** A team with Prometheus and two checkouts replaces a dead machine. The tests run in this order. */
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test, vi } from "vitest";
import { labProblem } from "../../support/lab/image/requirements";
import { underLoad, up } from "../../support/lab/ssh/expectations";
import { SshLab, THREE } from "../../support/lab/ssh/ssh-lab";
import { Prometheus } from "../../support/prometheus";
import { stopAfterFailure } from "../../support/stop-after-failure";
import { Checkout } from "../../support/team-checkout";
import { HANG_MS, STEP_MS } from "../../support/timeouts";

const FAST = { speedUp: 240 };
const INSTALL_CREDENTIALS = "echo secret >/etc/copy.conf";

describe("a team", { timeout: STEP_MS, skip: labProblem() !== undefined }, () => {
  stopAfterFailure();

  let lab: SshLab;
  let prometheus: Prometheus;
  let first: Checkout;
  let other: Checkout;
  let steps: string[];

  const scrapeFiles = (): string[] => [join(lab.folder, "monitoring/prod.prometheus.yml")];
  const commandIn = (step: number): string => /`(.*)`/.exec(steps[step]!)![1]!;
  const replaceEtcd03 = (keys: { hostKey?: string } = {}): Promise<void> =>
    lab.define({ members: ["etcd01", "etcd02", { name: "etcd03", address: lab.address("spare"), ...keys }] });

  beforeAll(async () => {
    lab = await SshLab.create();
    prometheus = await Prometheus.create((words, folder) => lab.host.namespace.command(words, folder));
  }, STEP_MS);
  afterAll(async () => {
    await lab?.dispose();
    await prometheus?.dispose();
  }, STEP_MS);

  test("up: lists only what production still needs", async () => {
    const copyCommand = 'test -s /etc/copy.conf; cp "$1" "$STATE_DIRECTORY"';
    await lab.define({ auth: true, keys: { metricsPort: 2381 }, backup: { copyCommand } });
    for (const name of THREE) await lab.on(name, INSTALL_CREDENTIALS);
    expect((await up(lab)).match(/(?<=^for production, .* see docs\/).+/gm)).toEqual([
      "monitoring.md#maintenance",
      "monitoring.md",
      "certificates.md#teams-and-ci",
    ]);
    await lab.succeeds("monitoring", "--node-exporter", prometheus.nodeExporter);
    await prometheus.start(scrapeFiles(), FAST);
    first = await Checkout.first(lab, "prod");
    other = await first.invite("other", "keys");
    expect(await other.fails("cdktf-etcd up")).toContain('see "Teams and CI"');
    await other.succeeds("team/pki.sh load prod; cdktf-etcd status");
  });

  test("up: lists nothing after a renewal, and the other checkout still works", async () => {
    await lab.succeeds("pki", "renew", ...THREE, "operator");
    expect(await up(lab)).not.toMatch(/for production|still to do/);
    await first.succeeds("team/pki.sh share prod");
    await other.succeeds("git pull -q; cdktf-etcd status");
  });

  test("up: replaces a dead machine, and ends with a list of what is left to do", async () => {
    await lab.machine("etcd03").cutPower();
    expect(await prometheus.untilFiring("EtcdMemberDown")).toContainEqual(
      expect.objectContaining({ member: "etcd03" }),
    );
    await lab.add("spare");
    await replaceEtcd03();
    const output = await underLoad(lab, () => up(lab), ["etcd01", "etcd02", "spare"]);
    steps = output.split("still to do:\n")[1]!.trimEnd().split("\n");
    const topics = ["cdktf-etcd connect", "cdktf-etcd monitoring", "copyCommand", "hostKey", "pki/"];
    expect(steps).toEqual(topics.map((topic) => expect.stringContaining(topic) as string));
  });

  test("the list: gives clients the new endpoint, and ends the alert", async () => {
    const endpoints = await first.succeeds(commandIn(0));
    expect(endpoints).toContain(lab.endpoint("spare"));
    expect(endpoints).not.toContain(lab.endpoint("etcd03"));

    await prometheus.untilFiring("EtcdMemberDown");
    await first.succeeds(`${commandIn(1)} --node-exporter ${prometheus.nodeExporter}`);
    await prometheus.reload(scrapeFiles(), FAST);
    await prometheus.untilResolved("EtcdMemberDown");
    const withLeader = () => prometheus.query("etcd_server_has_leader == 1");
    await vi.waitUntil(async () => (await withLeader()).length === 3, { timeout: HANG_MS, interval: 500 });
  });

  test("the list: lets the other checkout change and maintain the cluster", async () => {
    expect(await other.fails("cdktf-etcd up")).toContain("first get the latest definition");
    await lab.on("spare", INSTALL_CREDENTIALS);
    await replaceEtcd03({ hostKey: (await first.succeeds(commandIn(3))).trim() });
    await lab.setKnownHost("spare", undefined);
    await first.succeeds("git commit -qm 'Replace etcd03' cluster.yaml; team/pki.sh share prod");
    const output = await other.succeeds("git pull -q; team/pki.sh load prod; cdktf-etcd up --yes");
    expect(output).toContain("no changes");
    expect(output).not.toMatch(/for production|still to do/);
    await other.succeeds("cdktf-etcd backup take; cdktf-etcd maintain");
  });

  test("up: names the page on restores if all machines are lost", async () => {
    for (const name of ["etcd01", "etcd02", "spare"]) await lab.machine(name).cutPower();
    expect(await other.fails("cdktf-etcd up")).toContain("docs/recovery.md#all-machines-are-lost");
  });
});
