/** `--via ssm`: connections to members in a private network through AWS Session Manager. */
import { connect, createServer, type Server } from "node:net";
import { dirname, join } from "node:path";
import { afterAll, beforeAll, beforeEach, describe, expect, onTestFinished, test, vi } from "vitest";
import type { ClusterOutputs } from "../../../lib/cluster/outputs";
import { useFirewall } from "../../support/aws/firewall";
import { CLI, STACK, type CliResult, type RunOptions } from "../../support/cli";
import { NetworkNamespace } from "../../support/network/network-namespace";
import { ADDRESSES, INSTANCES, outputs, state } from "./support/deployment";
import {
  behavior,
  cluster,
  environment,
  instance,
  isAlive,
  left,
  log,
  portOf,
  processes,
  project,
  useInstances,
  WAIT,
} from "./support/instances";

/** Checks that do not compare addresses, which differ because the members run on this machine. */
const CHECKS = ["--checks", "same-cluster,write-read"];
const VERIFY = ["verify", "--via", "ssm", ...CHECKS];

useInstances();

describe("--via ssm", () => {
  test("verify: opens a tunnel to each member, and closes it", async () => {
    const { code, stdout, stderr, output } = await project.run([...VERIFY, "--output", "json"], {
      env: environment(),
    });
    expect(code, output).toBe(0);
    expect(stderr).toBe("opening 3 tunnels through AWS Session Manager\n");
    const { endpoints } = JSON.parse(stdout) as { endpoints: { endpoint: string; status: object | null }[] };
    expect(endpoints.map(({ endpoint }) => endpoint)).toEqual(
      ADDRESSES.map((address) => `https://${address}:2379`),
    );
    expect(endpoints.every(({ status }) => status !== null)).toBe(true);
    expect(
      processes()
        .map(({ target }) => target)
        .toSorted(),
    ).toEqual(INSTANCES);
    expect(left()).toEqual([]);
    // The plugin got SIGINT, so that it has closed the session.
    for (const target of INSTANCES) expect(log()).toContain(`terminated ${target}`);
  });

  test("verify: checks the other members if an instance is not connected", async () => {
    instance(1, "TargetNotConnected");
    const { code, stdout, output } = await project.run([...VERIFY, "--output", "json"], {
      env: environment(),
    });
    expect(code, output).toBe(1);
    expect(JSON.parse(stdout)).toMatchObject({
      verdict: "unhealthy",
      endpoints: [
        { problem: null },
        {
          problem: {
            kind: "unreachable",
            message: "the instance is not connected to Session Manager",
            remedy: expect.stringMatching(/aws\.sessionManager: true.*reboot the members one at a time/),
          },
        },
        { problem: null },
      ],
    });
    expect(left()).toEqual([]);
  });

  test.each([[VERIFY], [["status", "--via", "ssm"]]])(
    "%j: reaches the other members if an instance no longer exists",
    async (words) => {
      behavior.delete(INSTANCES[2]!);
      instance(0, "connected");
      const { code, stdout, output } = await project.run([...words, "--output", "json"], {
        env: environment(),
      });
      expect(code, output).toBe(1);
      const lost = { kind: "unreachable", message: expect.stringContaining("the instance no longer exists") };
      expect(JSON.parse(stdout)).toMatchObject({
        endpoints: [{ problem: null }, { problem: null }, { problem: lost }],
      });
      expect(left()).toEqual([]);
    },
  );

  test("status: reports an instance on which etcd is not running", async () => {
    const member = cluster.members[2];
    await member?.kill();
    try {
      const { code, stdout } = await project.run(["status", "--via", "ssm", "--output", "json"], {
        env: environment(),
      });
      expect(code).toBe(1);
      expect(JSON.parse(stdout)).toMatchObject({
        endpoints: [
          { problem: null },
          { problem: null },
          { problem: { message: expect.stringContaining("connection refused on the instance") } },
        ],
      });
    } finally {
      await member?.restart();
    }
  });

  test("verify --wait: waits until an instance is connected", async () => {
    instance(0, "TargetNotConnected");
    const verify = project.start([...VERIFY, "--wait", "60s"], { env: environment() });
    await vi.waitFor(
      () => expect(verify.output()).toContain("etcd-0: the instance is not connected to Session Manager"),
      WAIT,
    );
    instance(0, "connected");
    const { code, output } = await verify.result;
    expect(code, output).toBe(0);
    expect(output).toContain("etcd-0: healthy");
    expect(left()).toEqual([]);
  });

  test.each<[string, string, string]>([
    ["no-plugin", "session-manager-plugin not found", "install the plugin of the AWS CLI: https://docs.aws"],
    ["no-credentials", "no AWS credentials found", "aws sso login"],
    ["no-network", "cannot connect to AWS", "proxy"],
    ["ExpiredTokenException", "the AWS credentials have expired", "aws sso login"],
    ["UnrecognizedClientException", "AWS rejected the credentials", "AWS_PROFILE"],
    ["AccessDeniedException", "no permission to open a session", "ssm:StartSession"],
  ])("verify: fails immediately for problems that affect all members: %s", async (does, message, remedy) => {
    INSTANCES.forEach((_, index) => instance(index, does));
    const { code, stdout, stderr } = await project.run(VERIFY, { env: environment() });
    expect(code, stderr).toBe(4);
    expect(stdout).toBe("");
    expect(stderr).toContain(`error: cannot open tunnels through AWS Session Manager: ${message}`);
    expect(stderr).toContain(remedy);
    expect(stderr).not.toMatch(STACK);
  });

  test("verify: fails if the AWS CLI is not installed", async () => {
    const { code, stderr } = await project.run(VERIFY, {
      env: { ...environment(), PATH: join(project.folder, "empty") },
    });
    expect(code, stderr).toBe(4);
    expect(stderr).toContain("AWS CLI (aws) not found in PATH");
    expect(stderr).toContain("getting-started-install");
    expect(stderr).not.toMatch(STACK);
  });

  test("verify: Ctrl-C closes tunnels that are being opened", async () => {
    instance(1, "hangs");
    const verify = project.start(VERIFY, { env: environment() });
    await vi.waitFor(() => expect(processes()).toHaveLength(2), WAIT);
    process.kill(-verify.child.pid!, "SIGINT");
    const { code, stderr } = await verify.result;
    expect(code, stderr).toBe(130);
    expect(left()).toEqual([]);
  });

  test("verify --wait: opens a tunnel again after it was closed", async () => {
    // This member keeps the command waiting.
    instance(1, "TargetNotConnected");
    const verify = project.start(["verify", "--via", "ssm", "--wait", "10m"], { env: environment() });
    const lastLine = (): string | undefined =>
      verify
        .output()
        .match(/etcd-0.*/g)
        ?.at(-1);
    await vi.waitFor(() => expect(verify.output()).toMatch(/etcd-1.*not connected/), WAIT);
    const broken = processes().find(({ target }) => target === INSTANCES[0]);
    // Only the CLI. Without the process group, the plugin would keep running.
    process.kill(broken!.cli, "SIGKILL");
    await vi.waitFor(() => expect(verify.output()).toContain("tunnel was closed"), WAIT);
    expect(isAlive(broken!.plugin)).toBe(false);
    await vi.waitFor(() => expect(lastLine()).toBe("etcd-0: healthy"), WAIT);

    process.kill(-verify.child.pid!, "SIGINT");
    const { code, stderr } = await verify.result;
    expect(code, stderr).toBe(130);
    expect(left()).toEqual([]);
  });

  test.each(["SIGTERM", "SIGKILL"] as const)(
    "services register: the tunnels are closed after %s",
    async (signal) => {
      instance(2, "ends-never");
      const words = ["services", "register", "held", "--prefix", "/held/", "--endpoint", "http://h"];
      const register = project.start([...words, "--via", "ssm"], { env: environment() });
      await vi.waitFor(() => expect(register.output()).toContain("registered"), WAIT);
      expect(left()).toHaveLength(6);
      process.kill(register.child.pid!, signal);
      await register.result;
      await vi.waitFor(() => expect(left()).toEqual([]), WAIT);
      for (const target of INSTANCES) expect(log()).toContain(`terminated ${target}`);
    },
  );

  test("etcdctl: verifies the members' certificates, which are only valid for their own addresses", async () => {
    instance(1, "TargetNotConnected");
    const env = environment();
    const options = { env: { ...env, PATH: `${env["PATH"]}:${dirname(project.etcd.etcdctl)}` } };
    const put = await project.run(["etcdctl", "--via", "ssm", "put", "a", "b"], options);
    expect(put).toMatchObject({ code: 0, stdout: "OK\n" });
    expect(put.stderr).toContain(`https://${ADDRESSES[1]}:2379: the instance is not connected`);
    const save = ["etcdctl", "--via", "ssm", "snapshot", "save", "backup.db"];
    expect(await project.run(save, options)).toMatchObject({ code: 0 });
    expect(left()).toEqual([]);
  });

  test("services register: works through the tunnels, and removes the registration before they close", async () => {
    const options = { env: environment() };
    const endpoint = ["--endpoint", "http://10.40.9.9:80"];
    const registering = project.start(["services", "register", "far", "--via", "ssm", ...endpoint], options);
    await vi.waitFor(() => expect(registering.output()).toContain("registered as /micro/far/"), WAIT);
    const list = (): Promise<CliResult> => project.run(["services", "list", "far", "--via", "ssm"], options);
    expect((await list()).stdout).toContain("http://10.40.9.9:80");
    process.kill(-registering.child.pid!, "SIGINT");
    const { code, stderr } = await registering.result;
    expect(code, stderr).toBe(0);
    expect(stderr).toMatch(/registration removed\n$/);
    expect((await list()).stdout).toMatch(/^SERVICE .*\n$/);
    expect(left()).toEqual([]);
  });
});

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
