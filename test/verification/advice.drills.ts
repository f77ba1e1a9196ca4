/** Follows the commands that `verify` prints, word for word. */
import { rename } from "node:fs/promises";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { CliProject, type ProjectOptions } from "../support/cli";
import { RawCluster } from "../support/raw-cluster";
import { MEMBER_CHANGE, SLOW_MS } from "../support/timeouts";
import { fill } from "./fault-matrix/faults/alarms";
import { quotaBytes } from "./fault-matrix/support/setup";

const LONG = { timeout: SLOW_MS };

function commandsIn(text: string): string[] {
  const commands = [...text.matchAll(/`([^`]+)`/g)].map(([, command = ""]) => command);
  expect(commands, text).not.toEqual([]);
  return [...new Set(commands)];
}

/** The commands that `verify` prints. */
async function advice(project: CliProject, options: readonly string[], env = {}): Promise<string[]> {
  const { stdout } = await project.run(["verify", ...options, "--call-timeout", "30s"], { env });
  return commandsIn(stdout);
}

async function follow(project: CliProject, commands: readonly string[]): Promise<void> {
  // etcdctl rejects a flag whose variable is set.
  const env = { ETCDCTL_COMMAND_TIMEOUT: "30s" };
  for (const command of commands) {
    const { code, output } = await project.shell(command.replace(/^cdktf-etcd /, "$CLI "), { env });
    expect(code, `${command}\n${output}`).toBe(0);
  }
}

test(
  "verify: its advice frees a full database, with TLS, auth and a definition in another file",
  LONG,
  async () => {
    const withQuota = (quotaBackendBytes: string): ProjectOptions => ({
      members: 1,
      auth: true,
      etcd: { settings: { quotaBackendBytes } },
    });
    const project = await CliProject.create(withQuota("4MiB"));
    const options = ["--cluster", "my prod.yaml"];
    const moveDefinition = () =>
      rename(join(project.folder, "cluster.yaml"), join(project.folder, options[1]!));
    await moveDefinition();
    await project.succeeds("up", ...options);
    const writeUntilFull = async (key: (round: number) => string): Promise<void> => {
      for (let round = 0; ; round += 1) {
        const { code, output } = await project.etcdctl(["put", key(round), "x".repeat(120_000)]);
        if (output.includes("database space exceeded")) return;
        expect(code, output).toBe(0);
      }
    };
    const isHealthy = async () =>
      (await project.run(["verify", ...options, "--strict", "--checks", "database-size,write-read"])).code ===
      0;

    await writeUntilFull(() => "history");
    // The shell in which the advice runs may not have this variable.
    const commands = await advice(project, [], { CDKTF_ETCD_CLUSTER: options[1] });
    for (const command of commands) expect(command).toContain("--cluster 'my prod.yaml'");
    await follow(project, commands);
    expect(await isHealthy()).toBe(true);

    // Compacting does not help if all keys are current. The advice then names the quota.
    // Free pages also count for the quota, so the keys may not fill enough of it the first time.
    let stdout = "";
    for (let attempt = 0; attempt < 3 && !stdout.includes("quotaBackendBytes"); attempt += 1) {
      await writeUntilFull((round) => `key-${attempt}-${round}`);
      await follow(project, await advice(project, options));
      ({ stdout } = await project.run(["verify", ...options]));
    }
    expect(stdout).toContain("etcd.settings.quotaBackendBytes");
    await project.define(withQuota("16MiB"));
    await moveDefinition();
    await writeUntilFull((round) => `more-${round}`);
    // Waiting cannot clear the alarm, so `up` names the last step long before its timeout.
    const up = await project.shell(`$CLI ${/`cdktf-etcd (up .*?)`/.exec(stdout)?.[1]} --timeout 1h`);
    expect(up.stdout).toContain("There is room again");
    await follow(project, commandsIn(up.stdout));
    expect(await isHealthy()).toBe(true);
  },
);

test.each([
  { title: "TLS", tls: {} },
  { title: "plain text", tls: undefined },
])("verify: its advice works with --endpoints and $title", LONG, async ({ tls }) => {
  const project = await CliProject.create();
  const flags = [`--quota-backend-bytes=${quotaBytes}`];
  const cluster = await RawCluster.start({ binaries: project.etcd, tls, flags });
  onTestFinished(() => cluster.stop());
  const repair = async (check: string): Promise<void> => {
    const options = [...cluster.cliOptions, "--strict", "--checks", check];
    const commands = await advice(project, options);
    await vi.waitFor(() => follow(project, commands), MEMBER_CHANGE);
    await project.succeeds("verify", ...options, "--wait", "60s");
  };

  await fill({ cluster, tls: cluster.tls }, 0.77);
  await cluster.etcdctl(["del", "filler/", "--prefix"]);
  await repair("database-size");

  const add = ["member", "add", "never", "--learner", "--peer-urls=https://127.0.0.1:1"];
  await vi.waitFor(() => cluster.etcdctl(add), MEMBER_CHANGE);
  await repair("membership");

  await cluster.addLearner("learner");
  const [, ETCDCTL_ENDPOINTS, , ETCDCTL_CACERT, , ETCDCTL_CERT, , ETCDCTL_KEY] = cluster.cliOptions;
  const env = { ETCDCTL_ENDPOINTS, ETCDCTL_CACERT, ETCDCTL_CERT, ETCDCTL_KEY };
  expect(await advice(project, [], env)).toEqual(await advice(project, cluster.cliOptions));
  await repair("learners");
});
