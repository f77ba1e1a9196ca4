/** `--via ssm`: connections to members in a private network through AWS Session Manager. */
import { dirname, join } from "node:path";
import { describe, expect, test, vi } from "vitest";
import { STACK, type CliResult } from "../../support/cli";
import { ADDRESSES, INSTANCES } from "./support/deployment";
import {
  behavior,
  cluster,
  environment,
  instance,
  isAlive,
  left,
  log,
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
