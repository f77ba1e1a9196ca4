/** Follows docs/kubernetes.md with a real kube-apiserver. Each test continues where the previous one ended. */
import { join } from "node:path";
import { afterAll, beforeAll, beforeEach, describe, expect, test, vi } from "vitest";
import { parse } from "yaml";
import { KUBERNETES_RELEASE, kubernetesFolder } from "../../support/application-programs";
import { stopAfterFailure } from "../../support/stop-after-failure";
import { expectSuccess } from "../../support/succeeds";
import { HANG_MS, LONG_MS, WAIT } from "../../support/timeouts";
import { ApiServer } from "./support/api-server";
import { Walkthrough, type PrintedConfiguration } from "./support/walkthrough";
import { underLoad } from "./support/workload";

/** Allows for one request that times out on a busy machine. */
const MAX_GAP_MS = 30_000;

describe("Kubernetes with auth: true", { timeout: HANG_MS }, () => {
  let page: Walkthrough;
  let api: ApiServer;
  let flags: PrintedConfiguration;

  stopAfterFailure();
  beforeAll(async () => {
    await kubernetesFolder();
    page = await Walkthrough.create("kubernetes.md");
    api = new ApiServer(page.project);
  }, LONG_MS);
  beforeEach(({ onTestFailed }) => onTestFailed(() => console.log(api.log())));
  afterAll(async () => {
    await api?.stop();
    await page?.project.dispose();
  });

  async function expectAvailable(operation: () => Promise<unknown>): Promise<void> {
    expect((await underLoad(api, operation)).longestGapMs).toBeLessThan(MAX_GAP_MS);
  }

  test("kube-apiserver: starts with the printed flags", async () => {
    await page.follow("Create the cluster");
    expect(await page.etcdctl("auth", "status")).toContain("Authentication Status: true");
    flags = page.configuration(
      await page.run("connect", "--client=kube-apiserver", "--output=kube-apiserver"),
    );
    flags.copyFiles();
    await api.start(flags.section);
    await api.create("first");
    expect(await api.list()).toEqual(["first"]);
    expect((await page.run("verify")).output).not.toContain("besides root");
  });

  test("kubeadm: accepts the printed section", async () => {
    const { section } = page.configuration(await page.follow("Configure Kubernetes"));
    // `kubeadm init` would give the API server the flags that the other tests use.
    const flag = (name: string): string | undefined =>
      new RegExp(`^--etcd-${name}=(.*)`, "m").exec(flags.section)?.[1];
    expect(parse(section)).toHaveProperty("etcd.external", {
      endpoints: flag("servers")?.split(","),
      caFile: flag("cafile"),
      certFile: flag("certfile"),
      keyFile: flag("keyfile"),
    });
    // Without a version, kubeadm would look up the latest one on the internet.
    await page.project.write("kubeadm.yaml", `${section}\nkubernetesVersion: v${KUBERNETES_RELEASE}\n`);
    const validate = [
      join(await kubernetesFolder(), "kubeadm"),
      "config",
      "validate",
      "--config=kubeadm.yaml",
    ];
    expect((await expectSuccess(page.project.startProgram(validate).result)).stdout).toBe("ok\n");
  });

  test("kube-apiserver: creates and lists objects during a roll", async () => {
    await expectAvailable(() => page.roll());
  });

  test("kube-apiserver: creates and lists objects after etcd's leader is killed", async () => {
    await expectAvailable(() => page.killLeader());
    await page.run("up");
  });

  test("kube-apiserver: serves restored data within a minute, without a restart", async () => {
    const saved = await api.list();
    await page.run("backup", "take");
    await api.delete("first");
    await api.create("after-backup");
    await vi.waitFor(async () => expect(await api.listCached()).toContain("after-backup"), WAIT);

    await page.run("restore", "--yes");
    const restored = performance.now();
    await vi.waitFor(
      async () => {
        expect(await api.listCached()).toEqual(saved);
        expect(await api.list()).toEqual(saved);
      },
      { ...WAIT, timeout: 60_000 },
    );
    console.log(`restored data served after ${Math.round(performance.now() - restored)} ms`);
    await api.untilReady();
    await api.create("after-backup");
    expect(await page.etcdctl("auth", "status")).toContain("Authentication Status: true");
  });

  test("kube-apiserver: keeps its access with a renewed certificate", async () => {
    await page.follow("Renew the certificate");
    flags.copyFiles(/\/clients\//);
    await expectAvailable(() => page.roll());
  });

  test("kube-apiserver: creates and lists objects during a CA rotation, with restarts after steps 1 and 3", async () => {
    const step = (): Promise<void> => expectAvailable(() => page.run("pki", "rotate-ca", "--yes"));
    await step();
    flags.copyFiles(/client-ca\.crt$/);
    await api.start(flags.section);

    await step();
    flags.copyFiles(/\/clients\//);

    // Members now reject the old certificate, which proves that the new one is loaded without a restart.
    await step();
    flags.copyFiles(/client-ca\.crt$/);
    await api.start(flags.section);
    await expectAvailable(() => page.run("verify"));
  });
});
