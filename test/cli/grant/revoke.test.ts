import { execFile } from "node:child_process";
import { promisify } from "node:util";
import { afterAll, beforeAll, beforeEach, describe, expect, onTestFinished, test, vi } from "vitest";
import { WATCH_MARK } from "../../../lib/access/watch-mark";
import { EXIT } from "../../../lib/cli/exit-codes";
import { MemberClient } from "../../../lib/client";
import { defaultEtcd } from "../../support/etcd";
import { cli, inEmptyFolder, type InProcessResult } from "../../support/in-process";
import { connect } from "../../support/load/etcd-connection";
import { RawCluster } from "../../support/raw-cluster";
import { stopAfterFailure } from "../../support/stop-after-failure";
import { cliAs, DENIED, etcdctlAs, LONG_TIMEOUT, remedyLines, runInShell } from "./support/commands";

const APP = "/micro/user-srv/";

// eslint-disable-next-line @typescript-eslint/unbound-method -- it is called with `apply`
const CALL = MemberClient.prototype.call;

beforeEach(() => void inEmptyFolder());

describe("grant with certificates and authentication", () => {
  stopAfterFailure();

  let cluster: RawCluster;
  beforeAll(async () => {
    cluster = await RawCluster.start({ binaries: await defaultEtcd(), tls: {}, size: 1 });
    // Its warning has the commands that enable authentication.
    const { stderr } = await grant("my-app", "--prefix", APP, "--read", "--write");
    await runInShell(remedyLines(stderr));
  });
  afterAll(() => cluster?.stop());

  const grant = (...args: string[]): Promise<InProcessResult> => cliAs(cluster, "operator", "grant", ...args);

  /** Runs the commands of a remedy, which already have the options of the connection. */
  async function follow(stderr: string): Promise<void> {
    const lines = stderr.match(/(?<=^ +)cdktf-etcd .+$/gm) ?? expect.fail(stderr);
    for (const line of lines) {
      if (line.startsWith("cdktf-etcd etcdctl")) await runInShell([line.replace("cdktf-etcd ", "")]);
      else {
        const { stdout } = await promisify(execFile)("sh", ["-c", `printf '%s\\0' ${line}`]);
        const result = await cli("grant", ...LONG_TIMEOUT, ...stdout.split("\0").slice(2, -1));
        expect(result.code, result.stderr).toBe(EXIT.ok);
      }
    }
  }
  const can = (name: string, ...args: string[]): Promise<boolean> =>
    etcdctlAs(cluster, name, ...args).then(
      () => true,
      (error: unknown) => (String(error).includes(DENIED) ? false : Promise.reject(error as Error)),
    );
  const asOperator = async (...lines: string[]): Promise<void> => {
    for (const line of lines) await cluster.etcdctl(line.split(" "));
  };

  test("--revoke revokes only the named access, in each spelling of a prefix", async () => {
    await grant("my-app", "--prefix", "/b*", "--prefix", "/f/*", "--prefix", "/g*", "--read", "--write");
    // Permissions that only other tools create: for ranges that are not prefixes.
    await asOperator(
      "role grant-permission my-app read /c /e",
      "role grant-permission my-app read /x --from-key",
    );
    const part = await grant("my-app", "--prefix", "/b", "--prefix", "/f/", "--write", "--revoke");
    expect(part).toEqual({
      code: EXIT.ok,
      stdout: `revoked   write on /b* from role my-app
revoked   write on /f/* from role my-app

USER    ROLE    ACCESS          KEYS
my-app  my-app  read            /b*
my-app  my-app  read            /c up to /e
my-app  my-app  read            /f/*
my-app  my-app  read and write  /g*
my-app  my-app  read and write  /micro/user-srv/*
my-app  my-app  read            /x and all greater keys

users with full access: operator and root
`,
      // Only the loss of read access concerns watches.
      stderr: "",
    });

    const whole = await grant("my-app", "--prefix", "/b*", "--prefix", `${APP}*`, "--revoke");
    expect(whole.stdout).toContain("revoked   read and write on /micro/user-srv/* from role my-app\n");
    expect((await grant("my-app", "--prefix", APP, "--revoke")).stdout.split("\n")[0]).toBe(
      "nothing to revoke: role my-app has no permission to read or write /micro/user-srv/*",
    );
    await expect(etcdctlAs(cluster, "my-app", "put", `${APP}x`, "1")).rejects.toThrow(DENIED);
    expect((await grant("my-ap", "--prefix", APP, "--revoke")).stderr).toMatch(
      /^error: user my-ap not found\n/,
    );

    // Without a project, the advice is to delete the mark after a restart.
    expect(whole.stderr).toMatch(/^warning: open watches .*\n.*`cdktf-etcd roll` in the cluster's project/);
    await runInShell(whole.stderr.match(/etcdctl [^`]+/g) ?? []);
    expect((await grant("my-app")).stderr).toBe("");
  });

  test("--all-keys --revoke reaches every permission of the user's own role", async () => {
    await grant("my-app", "--all-keys", "--read", "--revoke");
    expect((await grant("my-app")).stdout).toMatch(/KEYS\nmy-app +my-app +write +\/g\*\n\n/);
    await grant("my-app", "--all-keys", "--revoke");
    expect((await grant("my-app")).stdout).toMatch(/KEYS\nmy-app +my-app +none\n\n/);
  });

  test.each([
    [
      "a shorter prefix",
      ["role grant-permission NAME read / --prefix", "role grant-permission NAME read /other/ --prefix"],
    ],
    ["a longer prefix", ["role grant-permission NAME read /shop/a --prefix"]],
    ["all keys", ["role grant-permission NAME read  --prefix"]],
    ["a single key", ["role grant-permission NAME read /shop/a"]],
    ["a range", ["role grant-permission NAME read /r /t"]],
    ["all greater keys", ["role grant-permission NAME read /r --from-key"]],
    [
      "a shared role",
      ["role add team", "role grant-permission team read /shop/ --prefix", "user grant-role NAME team"],
    ],
    ["root", ["user grant-role NAME root"]],
  ])(
    "--revoke changes nothing if access remains through %s, and its advice removes it",
    async (title, lines) => {
      const name = title.replaceAll(" ", "-").replace("root", "admin");
      await grant(name, "--prefix", "/shop/", "--read", "--write");
      await asOperator(...lines.map((line) => line.replace("NAME", name)), `del ${WATCH_MARK}`);
      const before = await grant(name);

      const { code, stderr } = await grant(name, "--prefix", "/shop/", "--read", "--revoke");
      expect(code, stderr).toBe(EXIT.usage);
      expect(await grant(name)).toEqual(before);

      await follow(stderr);
      expect(await can(name, "get", "/shop/a")).toBe(false);
      expect(await can(name, "put", "/shop/a", "1")).toBe(true);
      expect((await grant(name)).stderr).toContain("open watches");
    },
  );

  test("--write --revoke: its advice leaves the mark if it takes a role away, even for an odd name", async () => {
    await asOperator(`del ${WATCH_MARK}`);
    const { clientAuthority, operator } = cluster.secrets!;
    const tls = ["--cacert", clientAuthority.caFile, "--cert", operator.certFile, "--key", operator.keyFile];
    const connection = ["--endpoints", cluster.endpoints[0]!, ...tls, ...LONG_TIMEOUT];
    await cli("grant", ...connection, "--root", "--", "-odd");
    await follow(
      (await cli("grant", ...connection, "--all-keys", "--write", "--revoke", "--", "-odd")).stderr,
    );
    const { stdout, stderr } = await grant();
    expect(stdout).toMatch(/^-odd +none$/m);
    expect(stderr).toContain("open watches");
  });

  test("--revoke of a wide prefix also says how to keep a narrower one", async () => {
    await grant("narrow", "--prefix", "/shop*", "--prefix", "/shop/", "--read");
    await asOperator(`del ${WATCH_MARK}`);
    const { code, stderr } = await grant("narrow", "--prefix", "/shop", "--revoke");
    expect(code).toBe(EXIT.usage);

    await runInShell(stderr.match(/(?<=`cdktf-etcd )etcdctl [^`]+/g) ?? []);
    expect(await can("narrow", "get", "/shop-admin/a")).toBe(false);
    expect(await can("narrow", "get", "/shop/a")).toBe(true);
    expect((await grant("narrow")).stderr).toContain("open watches");
  });

  test("--revoke changes no role that a different user has, and its advice separates them", async () => {
    await grant("orders", "--prefix", "/orders/", "--prefix", "/stock/", "--read");
    await asOperator("user add helper --no-password", "user grant-role helper orders");
    const revoke = ["orders", "--prefix", "/orders/", "--revoke"];

    const { code, stderr } = await grant(...revoke);
    expect(code).toBe(EXIT.usage);
    expect(stderr).toContain("would also take this access from helper");
    expect(await can("helper", "get", "/orders/a")).toBe(true);

    await grant("helper", "--prefix", "/orders/", "--read");
    await follow(stderr);
    expect(await grant(...revoke)).toMatchObject({ code: EXIT.ok });
    expect(await can("orders", "get", "/orders/a")).toBe(false);
    expect(await can("orders", "get", "/stock/a")).toBe(true);
    expect(await can("helper", "get", "/orders/a")).toBe(true);
  });

  test("--revoke does not advise taking root from the operator", async () => {
    const { code, stderr } = await grant("operator", "--all-keys", "--revoke");
    expect(code).toBe(EXIT.usage);
    expect(stderr).toMatch(/is an administrator/);
    expect(stderr).not.toContain("revoke-role");
  });

  test.each([
    ["alone", []],
    ["beside one that begins at the same key", ["role grant-permission NAME read /app/"]],
  ])("--write --revoke never denies a read, with a permission %s", async (title, lines) => {
    const name = title.split(" ")[0]!;
    await asOperator(`role add ${name}`, ...lines.map((line) => line.replace("NAME", name)));
    await grant(name, "--prefix", "/app/", "--read", "--write");
    const { clientAuthority } = cluster.secrets!;
    const files = { caFile: clientAuthority.caFile, ...(await clientAuthority.issue(name)) };
    const etcd = connect(cluster.endpoints[0]!, files, 20_000);
    onTestFinished(() => etcd.close());

    // A read after each request shows every state in which a kill could leave the user.
    const denied: string[] = [];
    const send = vi.spyOn(MemberClient.prototype, "call");
    onTestFinished(() => send.mockRestore());
    send.mockImplementation(async function (this: MemberClient, ...args) {
      const result = await CALL.apply(this, args);
      await etcd.get("/app/a").catch((error: unknown) => denied.push(String(error)));
      return result;
    });
    const { code, stdout } = await grant(name, "--prefix", "/app/", "--write", "--revoke");

    expect(code).toBe(EXIT.ok);
    expect(send).toHaveBeenCalled();
    expect(denied).toEqual([]);
    expect(stdout).not.toContain(`${name}:`);
    expect(await can(name, "put", "/app/a", "1")).toBe(false);
  });
});
