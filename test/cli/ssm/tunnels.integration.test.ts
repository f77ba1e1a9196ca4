/** Connections to members in a private network, which fall back to AWS Session Manager. */
import { connect, createServer, type Server } from "node:net";
import { dirname, join } from "node:path";
import { afterAll, beforeAll, beforeEach, describe, expect, onTestFinished, test, vi } from "vitest";
import type { ClusterOutputs } from "../../../lib/cluster/outputs";
import { useFirewall } from "../../support/aws/firewall";
import { CLI, type CliResult, type RunOptions } from "../../support/cli";
import { NetworkNamespace } from "../../support/network/network-namespace";
import { INSTANCES, outputs, state } from "./support/deployment";
import {
  behavior,
  cluster,
  environment,
  instance,
  log,
  portOf,
  processes,
  project,
  useInstances,
  WAIT,
} from "./support/instances";

/** Checks that do not compare addresses, which differ because the members run on this machine. */
const CHECKS = ["--checks", "same-cluster,write-read"];

useInstances();

/** Runs in a network namespace, because the members' addresses may exist in the real network. */
describe("without --via", () => {
  let namespace: NetworkNamespace;
  /** Connect the namespace to the members. */
  let sockets: Server[];
  const socketOf = (index: number): string => join(project.folder, `etcd-${index}.sock`);

  beforeAll(async () => {
    namespace = await NetworkNamespace.create();
    sockets = INSTANCES.map((_, index) =>
      createServer((near) => {
        const far = connect(Number(portOf(index)), "127.0.0.1");
        for (const [from, to] of [
          [near, far],
          [far, near],
        ] as const)
          from.on("error", () => to.destroy()).pipe(to);
      }).listen(socketOf(index)),
    );
  });
  afterAll(async () => {
    sockets.forEach((socket) => socket.close());
    await namespace?.remove();
  });
  beforeEach(() => INSTANCES.forEach((_, index) => instance(index, "connected", socketOf(index))));

  /** Starts a command in the namespace. */
  const start = (words: readonly string[], env: RunOptions["env"] = {}) =>
    project.startProgram(namespace.command(words, project.folder), { env: { ...environment(), ...env } });
  const run = (...args: Parameters<typeof start>): Promise<CliResult> => start(...args).result;
  /** The command that Terraform runs. */
  const startVerify = (aws: Partial<ClusterOutputs["aws"]>, timeout = "2s") =>
    start([process.execPath, ...CLI, "verify", "--post-deploy", ...CHECKS], {
      CDKTF_ETCD_OUTPUTS: JSON.stringify(outputs(cluster, aws)),
      CDKTF_ETCD_TIMEOUT: timeout,
    });
  const verify = (...args: Parameters<typeof startVerify>): Promise<CliResult> => startVerify(...args).result;
  const console = (index: number): string =>
    `\n  aws ec2 get-console-output --latest --output text --region eu-central-1 --instance-id ${INSTANCES[index]}\n`;

  test.each([
    ["status", [], "etcd-2"],
    ["etcdctl", ["put", "a", "b"], "OK\n"],
  ])("%s: uses tunnels if no member is reachable directly", async (command, words, expected) => {
    await project.write("terraform.demo-aws.tfstate", state(cluster, { sessionManager: true }));
    onTestFinished(async () => {
      await project.write("terraform.demo-aws.tfstate", state(cluster));
    });
    const { code, stdout, stderr, output } = await run([process.execPath, ...CLI, command, ...words], {
      PATH: `${environment()["PATH"]}:${dirname(project.etcd.etcdctl)}`,
    });
    expect(code, output).toBe(0);
    expect(stdout).toContain(expected);
    expect(stderr).toContain("opening 3 tunnels through AWS Session Manager");
    expect(log().match(/^terminated /gm)).toHaveLength(processes().length);
  });

  test("AwsAccess: reaches a member's new instance after reconnecting, behind a firewall", async () => {
    await useFirewall(namespace, "rejects");
    const replacement = "i-0bbbbbbbbbbbbbbb0";
    behavior.set(replacement, { does: "connected", port: socketOf(1) });
    instance(1, "TargetNotConnected");
    const before = JSON.stringify(outputs(cluster, { sessionManager: true }));
    const after = before.replace(INSTANCES[1]!, replacement);
    const program = [process.execPath, CLI[0], join(__dirname, "support/observe-members.ts")];
    const { code, stdout, output } = await run([...program, before, after]);
    expect(code, output).toBe(0);
    expect(JSON.parse(stdout)).toMatchObject({
      connected: { running: [true, false, true], compared: 2 },
      reconnected: { hasQuorum: true, running: [true, true, true], compared: 3 },
    });
    expect(log().match(/^terminated /gm)).toHaveLength(processes().length);
  });

  test("verify --post-deploy: connects through Session Manager", async () => {
    const { code, output } = await verify({ sessionManager: true }, "60s");
    expect(code, output).toBe(0);
    expect(output).toContain("cluster demo on AWS is healthy");
  });

  test.each(["rejects", "stays silent", "resets", "closes", "inspects TLS"] as const)(
    "status: uses tunnels behind a firewall that %s, with and without TLS",
    async (does) => {
      await useFirewall(namespace, does);
      const status = (deployed: object) =>
        run([process.execPath, ...CLI, "status"], { CDKTF_ETCD_OUTPUTS: JSON.stringify(deployed) });
      const withTls = outputs(cluster, { sessionManager: true });
      const members = withTls.members.map((member) => ({
        ...member,
        endpoint: `http://${member.address}:2379`,
      }));

      const [secure, plain] = await Promise.all([
        status(withTls),
        status({ ...withTls, members, tls: undefined }),
      ]);
      expect(secure.code, secure.output).toBe(0);
      // Only the members can tell this.
      expect(plain.output).toContain("the member requires TLS");
    },
  );

  test("verify --post-deploy: advises the plugin behind a firewall", async () => {
    await useFirewall(namespace, "rejects");
    INSTANCES.forEach((_, index) => instance(index, "no-plugin"));
    const { code, output } = await verify({ sessionManager: true }, "1s");
    expect(code, output).toBe(1);
    expect(output).toMatch(/install the plugin.*\n.*behind a firewall or VPN/);
  });

  test.each(["no-plugin", "AccessDeniedException", "TargetNotConnected"])(
    "verify --post-deploy: waits for booting members on a direct route: %s",
    async (does) => {
      const firewall = await useFirewall(namespace, "rejects");
      INSTANCES.forEach((_, index) => instance(index, does));
      const check = startVerify({ sessionManager: true }, "60s");
      await vi.waitFor(() => expect(check.output()).toContain("etcd-0: "), WAIT);

      await firewall.forwardTo(INSTANCES.map((_, index) => socketOf(index)));
      const { code, output } = await check.result;
      expect(code, output).toBe(0);
    },
  );

  test("verify --post-deploy: fails if a member does not start, and names the command that shows the reason", async () => {
    instance(1, "TargetNotConnected");
    const { code, output } = await verify({ sessionManager: true });
    expect(code, output).toBe(1);
    expect(output).toContain(`run:${console(1)}`);
    expect(output).not.toContain(console(0));
  });

  test("verify --post-deploy: fails if Session Manager cannot be used, and says why", async () => {
    INSTANCES.forEach((_, index) => instance(index, "no-plugin"));
    const { code, output } = await verify({ sessionManager: true });
    expect(code, output).toBe(3);
    expect(output).toContain("AWS Session Manager: session-manager-plugin not found\n  install the plugin");
    expect(output).toContain("cluster demo on AWS is not reachable from this machine");
  });

  test("verify --post-deploy: fails in a private network without Session Manager, and advises it", async () => {
    const { code, output } = await verify({ sessionManager: false });
    expect(code, output).toBe(3);
    expect(output).toMatch(/^error: cluster demo on AWS is not verified[^]*set aws.sessionManager: true/m);
    for (const index of INSTANCES.keys()) expect(output).toContain(console(index));
  });
});
