/** A tunnel through AWS Session Manager that is open, but forwards nothing. */
import { describe, expect, onTestFinished, test, vi } from "vitest";
import type { ClusterOutputs } from "../../../lib/cluster/outputs";
import { AwsAccess } from "../../../lib/targets/aws/access";
import { route } from "../../../lib/targets/aws/deployed";
import { AwsMachines } from "../../../lib/targets/aws/machines";
import { plannedMembers, type PlannedOutput } from "../../../lib/targets/aws/planned-members";
import { Terraform } from "../../../lib/terraform/terraform";
import { INSTANCES, outputs } from "./support/deployment";
import { cluster, environment, instance, project, useInstances } from "./support/instances";

const RUN_AGAIN = "Run the same command again first: a tunnel of Session Manager can stop forwarding data.";
const CHECKS = ["--checks", "same-cluster,write-read"];

useInstances();

const run = (words: readonly string[], env = {}) =>
  project.run([...words, "--via", "ssm"], { env: { ...environment(), ...env } });

describe("a silent tunnel", () => {
  test.each([
    ["verify", ["verify", ...CHECKS]],
    ["verify --post-deploy", ["verify", "--post-deploy", ...CHECKS]],
    ["status", ["status"]],
  ])("%s: first advises a second run, which passes", async (_, words) => {
    const env = { CDKTF_ETCD_OUTPUTS: JSON.stringify(outputs(cluster)), CDKTF_ETCD_TIMEOUT: "2s" };
    instance(1, "silent");
    const first = await run(words, env);
    expect(first.code, first.output).toBe(1);
    expect(first.output).toMatch(/etcd-1.*: connects, but no response within 5 s/);
    expect(first.output.replaceAll(/\s+/g, " ")).toContain(`→ ${RUN_AGAIN} If other members are down`);

    instance(1, "connected");
    const second = await run(words, env);
    expect(second.code, second.output).toBe(0);
  });

  test("status --user: first advises a second run if the login times out", async () => {
    instance(1, "silent");
    const { output } = await run(["status", "--user", "root:secret"]);
    expect(output).toContain(`→ ${RUN_AGAIN}`);
  });

  test("defrag: first advises a second run, which passes", async () => {
    const words = ["defrag", "--no-lock"];
    instance(1, "silent");
    const first = await run([...words, "--timeout", "1s"]);
    expect(first.output).toContain(`\n  ${RUN_AGAIN}`);

    instance(1, "connected");
    const second = await run(words);
    expect(second.code, second.output).toBe(0);
  });

  test("services list: first advises a second run if all tunnels are silent", async () => {
    INSTANCES.forEach((_, index) => instance(index, "silent"));
    const { output } = await run(["services", "list"]);
    expect(output).toContain(`\n  ${RUN_AGAIN}`);
  });

  test("AwsMachines: advises a second run before it advises replacing the member", async () => {
    instance(1, "silent");
    for (const [name, value] of Object.entries(environment())) vi.stubEnv(name, value);
    onTestFinished(() => void vi.unstubAllEnvs());

    const deployed = outputs(cluster) as ClusterOutputs;
    const io = { signal: new AbortController().signal, onLine: () => undefined };
    const access = new AwsAccess(deployed, { ...io, readOutputs: () => Promise.resolve(deployed) });
    // `connect` would first try the members' private addresses, which may exist in the real network.
    const tunnels = await route(deployed, { ...io, isForced: true, connection: access.connection });
    Object.assign(access, { tunnels });
    onTestFinished(() => access.close());

    const terraform = new Terraform({ ...io, folder: "." });
    const options = { access, terraform, checkLock: () => Promise.resolve(), requested: [] };
    const machines = new AwsMachines(plannedMembers({}, deployed as PlannedOutput), options, io);
    const step = { kind: "start", member: "etcd-1", reason: "it is not running" } as const;
    await expect(machines.start(step, { timeoutMs: 1 })).rejects.toMatchObject({
      remedy: expect.stringMatching(`^${RUN_AGAIN}\nto see why`),
    });
  });
});
