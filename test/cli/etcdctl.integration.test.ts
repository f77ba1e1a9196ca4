/** The `etcdctl` command in a shell that has ETCDCTL_* variables for another cluster. */
import { readFileSync } from "node:fs";
import { dirname } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import type { ClusterOutputs } from "../../lib/cluster/outputs";
import { CliProject } from "../support/cli";
import { defaultEtcd } from "../support/etcd";
import { processTree } from "../support/process-tree";
import { RawCluster } from "../support/raw-cluster";
import { SOON } from "../support/timeouts";

/** The machine that runs the tests may be busy. */
const LONG_TIMEOUTS = { ETCDCTL_DIAL_TIMEOUT: "20s", ETCDCTL_COMMAND_TIMEOUT: "20s" };

test("etcdctl: without TLS, uses ETCDCTL_USER and ignores the other variables", async () => {
  const cluster = await RawCluster.start({ binaries: await defaultEtcd(), size: 1 });
  try {
    for (const words of ["user add root:secret", "user grant-role root root", "auth enable"])
      await cluster.etcdctl(words.split(" "));
    const project = await CliProject.create({ members: 1, tls: false });
    const env = {
      ...LONG_TIMEOUTS,
      CDKTF_ETCD_OUTPUTS: JSON.stringify(outputsOf(cluster)),
      ETCDCTL_USER: "root:secret",
      ETCDCTL_CACERT: "nowhere.crt",
      ETCDCTL_DISCOVERY_SRV: "nowhere.invalid",
    };
    const put = await project.run(["etcdctl", "put", "greeting", "hello"], { env });
    expect(put.output).toContain("OK\n");
    expect(put.code).toBe(0);
    // Members that deny access to their status can still be selected.
    const save = ["etcdctl", "snapshot", "save", "backup.db"];
    expect(await project.run(save, { env })).toMatchObject({ code: 0 });
  } finally {
    await cluster.stop();
  }
});

test("connect: adds the members' etcdctl to PATH if it is not installed", async () => {
  const project = await CliProject.create({ members: 1 });
  await project.succeeds("up");
  const env = { ...LONG_TIMEOUTS, PATH: project.folder };
  const result = await project.shell('eval "$($CLI connect)"; etcdctl put greeting hello', { env });
  expect(result).toMatchObject({ code: 0, output: "OK\n" });
});

test("etcdctl: exits like a shell if a signal ends it", async () => {
  const project = await CliProject.create({ members: 1, tls: false });
  const watching = project.start(["etcdctl", "--endpoints", "http://127.0.0.1:1", "watch", "greeting"]);
  // `etcdctl version` runs before.
  const running = (): number | undefined =>
    processTree(watching.child.pid!).find(
      ({ name, pid }) =>
        name === "etcdctl" && readFileSync(`/proc/${pid}/cmdline`, "utf8").includes("\0watch\0"),
    )?.pid;
  await vi.waitFor(() => expect(running()).toBeDefined(), SOON);
  process.kill(running()!, "SIGKILL");
  expect(await watching.result).toMatchObject({ code: 137, stdout: "" });
});

// etcdctl 3.6 and later warn about unknown variables.
test("etcdctl: accepts its own flags, saves snapshots and prints no warnings", async () => {
  const binaries = await defaultEtcd();
  const cluster = await RawCluster.start({ binaries, tls: {} });
  onTestFinished(() => cluster.stop());
  const project = await CliProject.create();
  const env = {
    ...LONG_TIMEOUTS,
    CDKTF_ETCD_OUTPUTS: JSON.stringify(outputsOf(cluster)),
    PATH: `${dirname(binaries.etcdctl)}:${process.env["PATH"]}`,
    // Many shells still set this for earlier releases.
    ETCDCTL_API: "3",
  };
  const second = cluster.endpoints[1]!;

  const line = 'eval "$($CLI connect)" && etcdctl put greeting hello';
  expect(await project.shell(line, { env })).toMatchObject({ code: 0, stderr: "" });
  const ignored = { ETCDCTL_ENDPOINTS: "http://127.0.0.1:1", ETCDCTL_USER: "my-app" };
  expect(await project.run(["etcdctl", "get", "greeting"], { env: { ...env, ...ignored } })).toMatchObject({
    code: 0,
    stderr: "using the cluster in cluster.yaml; ignoring ETCDCTL_ENDPOINTS and ETCDCTL_USER\n",
  });

  // The folder has no cluster.yaml.
  const piped =
    "mkdir other && cd other && printenv CDKTF_ETCD_OUTPUTS | $CLI etcdctl --outputs-file - get greeting";
  expect(await project.shell(piped, { env })).toMatchObject({ code: 0, stdout: "greeting\nhello\n" });

  for (const flags of [
    [`--endpoints=${second}`, "-w", "json"],
    ["--endpoints", second, "--write-out=json"],
  ]) {
    const status = await project.run(["etcdctl", ...flags, "endpoint", "status"], { env });
    expect(status).toMatchObject({ code: 0, stderr: "" });
    expect(JSON.parse(status.stdout)).toMatchObject([{ Endpoint: second }]);
  }

  await cluster.members[0]!.kill();
  const save = ["snapshot", "save"];
  const saved = await project.run(["etcdctl", "-w", "simple", ...save, "backup.db"], { env });
  expect(saved.output).toContain("Snapshot saved at backup.db");
  expect(saved.code).toBe(0);
  expect(await project.run(["etcdctl", "--endpoints", second, ...save, "other.db"], { env })).toMatchObject({
    code: 0,
  });
});

function outputsOf({ members, secrets }: RawCluster): ClusterOutputs {
  return {
    schemaVersion: 2,
    name: "e2e",
    target: "local",
    members: members.map(({ name, endpoint, peerUrl }) => ({
      name,
      endpoint,
      peerUrl,
      address: "127.0.0.1",
    })),
    learners: [],
    tls: secrets && { caFile: secrets.clientAuthority.caFile, ...secrets.operator },
  };
}
