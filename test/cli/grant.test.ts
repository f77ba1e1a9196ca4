import { execFile } from "node:child_process";
import { rmSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { promisify } from "node:util";
import { afterAll, beforeAll, beforeEach, describe, expect, onTestFinished, test, vi } from "vitest";
import { WATCH_MARK } from "../../lib/access/watch-mark";
import { EXIT } from "../../lib/cli/exit-codes";
import { ClusterClient, MemberClient } from "../../lib/client";
import { STACK } from "../support/cli";
import { defaultEtcd } from "../support/etcd";
import { cli, inEmptyFolder, type InProcessResult } from "../support/in-process";
import { connect } from "../support/load/etcd-connection";
import { GrpcProxy } from "../support/network/grpc-proxy";
import { RawCluster } from "../support/raw-cluster";
import { stopAfterFailure } from "../support/stop-after-failure";
import { temporaryFolder } from "../support/temporary-folder";

const APP = "/micro/user-srv/";
/** The machine that runs the tests may be busy. */
const LONG_TIMEOUT = ["--call-timeout", "20s"];

// eslint-disable-next-line @typescript-eslint/unbound-method -- it is called with `apply`
const CALL = MemberClient.prototype.call;

beforeEach(() => void inEmptyFolder());

/** The commands in a remedy, for etcdctl itself. */
const remedyLines = (stderr: string): string[] =>
  [...stderr.matchAll(/^ +cdktf-etcd (etcdctl .+)$/gm)].map(([, line = ""]) => line);

async function runInShell(lines: readonly string[]): Promise<void> {
  const { etcdctl } = await defaultEtcd();
  const env = { PATH: `${dirname(etcdctl)}:${process.env["PATH"]}` };
  for (const line of lines) await promisify(execFile)("sh", ["-c", line], { env });
}

describe("grant with certificates", () => {
  stopAfterFailure();

  let cluster: RawCluster;
  beforeAll(async () => {
    cluster = await RawCluster.start({ binaries: await defaultEtcd(), tls: {}, size: 1 });
  });
  afterAll(() => cluster?.stop());

  /** Runs a command with a client certificate for `name`. */
  const as = async (name: string, command: string, ...args: string[]): Promise<InProcessResult> => {
    const { clientAuthority } = cluster.secrets!;
    const { certFile, keyFile } = await clientAuthority.issue(name);
    const tls = ["--cacert", clientAuthority.caFile, "--cert", certFile, "--key", keyFile];
    return cli(
      ...command.split(" "),
      ...args,
      "--endpoints",
      cluster.endpoints.join(","),
      ...tls,
      ...LONG_TIMEOUT,
    );
  };
  const grant = (...args: string[]): Promise<InProcessResult> => as("operator", "grant", ...args);
  /** Runs etcdctl with a client certificate for `name`. */
  const etcdctlAs = async (name: string, ...args: string[]): Promise<string> =>
    cluster.etcdctl(args, await cluster.secrets!.clientAuthority.issue(name));
  const DENIED = "permission denied";

  test("prints the changes, the permissions and how to enable authentication", async () => {
    const { clientAuthority, operator } = cluster.secrets!;
    const tls = `--cacert ${clientAuthority.caFile} --cert ${operator.certFile} --key ${operator.keyFile}`;
    const etcdctl = `cdktf-etcd etcdctl --endpoints ${cluster.endpoints[0]} ${tls}`;
    expect(await grant("my-app", "--prefix", APP, "--read", "--write")).toEqual({
      code: EXIT.ok,
      stdout: `created   role my-app
granted   read and write on /micro/user-srv/* to role my-app
created   user my-app without a password; logs in with its client certificate
granted   role my-app to user my-app

USER    ROLE    ACCESS          KEYS
my-app  my-app  read and write  /micro/user-srv/*
`,
      stderr: `warning: authentication is not enabled: every client can read and write all keys, and create users that keep this access
  to enable it, grant the clients that already use the cluster their permissions, then run:
    ${etcdctl} user add root --no-password
    ${etcdctl} user grant-role root root
    ${etcdctl} user add operator --no-password
    ${etcdctl} user grant-role operator root
    ${etcdctl} auth enable
`,
    });
  });

  test("changes nothing in a second run", async () => {
    const { stdout } = await grant("my-app", "--prefix", APP, "--read", "--write");
    expect(stdout.split("\n\n")[0]).toBe(`unchanged role my-app
unchanged read and write on /micro/user-srv/* to role my-app
unchanged user my-app
unchanged role my-app to user my-app`);
  });

  test("--revoke fails while authentication is off, although it changes the role", async () => {
    await grant("my-app", "--prefix", "/mistake/", "--read");
    const { code, stdout, stderr } = await grant("my-app", "--prefix", "/mistake/", "--revoke");
    expect(code).toBe(EXIT.external);
    expect(stdout).toContain("revoked   read on /mistake/*");
    expect(stderr).toContain("my-app keeps full access until authentication is enabled");
  });

  test("refuses a password and a role that an application has created, and its advice takes them away", async () => {
    const intruder = "it's $(me)";
    await cluster.etcdctl(["user", "add", "victim:hunter2"]);
    await cluster.etcdctl(["role", "add", "billing"]);
    await cluster.etcdctl(["user", "add", "--no-password", intruder]);
    await cluster.etcdctl(["user", "grant-role", intruder, "billing"]);
    writeFileSync("password", "secret");
    for (const [line, message] of [
      ["victim --prefix /victim/ --read", "already has a password"],
      ["victim --prefix /victim/ --write --password-file password", "etcd cannot add one"],
      ["billing --prefix /billing/ --read", `would also give this access to 'it'\\''s $(me)'`],
    ] as const) {
      const before = await grant();
      const { code, stderr } = await grant(...line.split(" "));
      expect(stderr).toContain(message);
      expect(code).toBe(EXIT.usage);
      expect(await grant()).toEqual(before);
      await runInShell(stderr.match(/etcdctl [^`\n]+/g) ?? []);
      expect(await grant(...line.split(" "))).toMatchObject({ code: EXIT.ok });
    }
  });

  test("limits users to their keys after the printed commands have enabled authentication", async () => {
    const { stderr } = await grant("dashboard", "--prefix", "/micro/", "--read");
    await runInShell(remedyLines(stderr));
    expect(await grant("dashboard")).toEqual({
      code: EXIT.ok,
      stdout: `USER       ROLE       ACCESS  KEYS
dashboard  dashboard  read    /micro/*

users with full access: operator and root
`,
      stderr: "",
    });
    expect(await etcdctlAs("my-app", "put", `${APP}a`, "1")).toBe("OK\n");
    expect(await etcdctlAs("dashboard", "get", `${APP}a`)).toBe(`${APP}a\n1\n`);
    await expect(etcdctlAs("dashboard", "put", `${APP}a`, "2")).rejects.toThrow(DENIED);
    for (const place of ["/micro/user-srv2/a", "/micro/", "/elsewhere"]) {
      await expect(etcdctlAs("my-app", "put", place, "1")).rejects.toThrow(DENIED);
      await expect(etcdctlAs("my-app", "get", place, "--prefix")).rejects.toThrow(DENIED);
    }
    for (const command of [
      ["grant", "my-app", "--all-keys", "--write"],
      ["services", "list"],
    ]) {
      const denied = await as("my-app", command.join(" "));
      expect(denied).toMatchObject({ code: EXIT.external, stdout: "" });
      expect(denied.stderr).toMatch(
        /^error: permission denied for user my-app\n {2}the command `grant` creates users and permissions; to list the permissions of this user, run: cdktf-etcd etcdctl --endpoints .* user get my-app --detail\n$/,
      );
    }
  });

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
    etcdctlAs(name, ...args).then(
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
    await expect(etcdctlAs("my-app", "put", `${APP}x`, "1")).rejects.toThrow(DENIED);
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

  test("lists the permissions of all users", async () => {
    expect((await grant()).stdout).toMatch(
      /^dashboard +dashboard +read +\/micro\/\*$.*^operator +root +read and write +all keys$/ms,
    );
    const { stdout } = await grant("dashboard", "--prefix", "/é \n*", "--write", "--output", "json");
    const base64 = (text: string): string => Buffer.from(text, "latin1").toString("base64");
    const own = { role: "dashboard", prefix: "/micro/", key: base64("/micro/"), rangeEnd: base64("/micro0") };
    expect(JSON.parse(stdout)).toEqual({
      schemaVersion: 1,
      isAuthEnabled: true,
      changes: ['granted   write on "/\\xc3\\xa9 \\x0a"* to role dashboard'],
      users: [
        {
          user: "dashboard",
          isRoot: false,
          permissions: [
            { ...own, access: "read" },
            {
              role: "dashboard",
              access: "write",
              prefix: "/é \n",
              key: base64("/\xc3\xa9 \n"),
              rangeEnd: base64("/\xc3\xa9 \v"),
            },
          ],
        },
      ],
      fullAccess: ["operator", "root"],
    });
  });
});

describe("grant with passwords", () => {
  stopAfterFailure();

  let cluster: RawCluster;
  const folder = temporaryFolder("grant");
  const passwordFile = join(folder, "password");
  writeFileSync(passwordFile, "it's: secret \nand more\n");
  const grant = (...args: string[]): Promise<InProcessResult> =>
    cli("grant", ...args, "--endpoints", cluster.endpoints.join(","), ...LONG_TIMEOUT);

  beforeAll(async () => {
    cluster = await RawCluster.start({ binaries: await defaultEtcd(), size: 1 });
  });
  afterAll(async () => {
    await cluster?.stop();
    rmSync(folder, { recursive: true, force: true });
  });

  test("rejects a new user without a password", async () => {
    const { code, stderr } = await grant("my-app", "--prefix", "/a/", "--read");
    expect(code).toBe(EXIT.usage);
    expect(stderr).toContain("my-app needs a password to log in");
    expect(await cluster.etcdctl(["role", "list"])).toBe("");
  });

  test("creates a user with a password, and replaces it only while authentication is off", async () => {
    const created = await grant("my-app", "--prefix", "/a/", "--write", "--password-file", passwordFile);
    expect(created.stdout).toContain("created   user my-app with a password");
    expect(created.stderr).not.toContain("secret");
    await cluster.etcdctl(["user", "add", "victim:hunter2"]);
    const victim = ["victim", "--prefix", "/v/", "--read"];
    expect((await grant(...victim)).stderr).toContain("add --password-file FILE");
    expect((await grant(...victim, "--password-file", passwordFile)).stdout).toMatch(
      /^set +password of user victim/,
    );

    await cluster.etcdctl(["user", "add", "root:root's"]);
    await runInShell(remedyLines(created.stderr).slice(1));
    const credentials = ["--user=my-app", "--password=it's: secret "];
    await cluster.etcdctl(["put", "/a/b", "c", ...credentials]);
    await expect(cluster.etcdctl(["get", "/a/b", ...credentials])).rejects.toThrow("permission denied");

    writeFileSync("other", "hunter2");
    const later = await grant(...victim, "--password-file", "other", "--user", "root:root's");
    expect(later.stderr).toMatch(/its password was not changed\n.*a second user/);
    await expect(cluster.etcdctl(["get", "/v/a", "--user=victim:hunter2"])).rejects.toThrow(
      "authentication failed",
    );
    await cluster.etcdctl(["get", "/v/a", "--user=victim", "--password=it's: secret "]);
  });

  test("works if the client logs in with a password", async () => {
    vi.stubEnv("ETCDCTL_PASSWORD", "root's");
    const wide = ["my-app", "--user", "root", "--prefix", "/a/", "--prefix", "/b*", "--read", "--write"];
    const { code, stdout, stderr } = await grant(...wide);
    expect(code).toBe(EXIT.ok);
    expect(stderr).toBe("");
    expect(stdout).toContain("granted   read and write on /a/* to role my-app\n");
    const narrower = await grant("my-app", "--user", "root", "--prefix", "/a/", "--read", "--revoke");
    expect(narrower.stdout).toContain("my-app  my-app  write           /a/*");
  });
});

describe("grant among more than 200 users", () => {
  const USERS = 201;

  let cluster: RawCluster;
  beforeAll(async () => {
    cluster = await RawCluster.start({ binaries: await defaultEtcd(), size: 1 });
    await ClusterClient.with({ endpoints: cluster.endpoints, callTimeoutMs: 20_000 }, async ({ all }) => {
      for (let index = 0; index < USERS; index += 1) {
        await all[0]!.call(({ auth }) =>
          auth.userAdd({ name: `user-${index}`, options: { no_password: true } }),
        );
      }
    });
    await cluster.etcdctl(["user", "grant-role", "user-7", "root"]);
  });
  afterAll(() => cluster?.stop());

  /** Runs `grant` with two endpoints, and counts how often it reads a user. */
  const grant = async (line: string): Promise<InProcessResult & { userReads: number }> => {
    writeFileSync("password", "secret");
    const proxies = [await GrpcProxy.to(cluster.endpoints[0]!), await GrpcProxy.to(cluster.endpoints[0]!)];
    const endpoints = proxies.map(({ endpoint }) => endpoint).join();
    const result = await cli(...line.split(" "), "--endpoints", endpoints, ...LONG_TIMEOUT);
    const reads = proxies.flatMap(({ methods }) => methods).filter((method) => method === "UserGet");
    return { ...result, userReads: reads.length };
  };

  test("reads only the user that it creates or shows, and its advice reads each user once", async () => {
    const created = await grant("grant my-app --prefix /a/ --read --password-file password");
    expect(created).toMatchObject({ code: EXIT.ok, userReads: 1 });
    expect(created.stdout).toMatch(/users with full access: not checked .* run `cdktf-etcd grant\b/);

    const shown = await grant("grant my-app --output json");
    expect(shown.userReads).toBe(1);
    expect(JSON.parse(shown.stdout)).toMatchObject({ users: [{ user: "my-app" }], fullAccess: null });

    const listed = await grant("grant");
    expect(listed.userReads).toBe(USERS + 1);
    expect(listed.stdout).toContain("users with full access: user-7\n");
  });

  test("refuses a role that a different user has", async () => {
    await cluster.etcdctl(["role", "add", "billing"]);
    await cluster.etcdctl(["user", "grant-role", "user-99", "billing"]);
    const { code, stderr } = await grant("grant billing --prefix /b/ --read --password-file password");
    expect(code).toBe(EXIT.usage);
    expect(stderr).toContain("would also give this access to user-99");
  });
});

test.each<[string[], string[]]>([
  [["my-app", "--prefix", "/a"], ["--read or --write is required"]],
  [["my-app", "--read"], ["--prefix or --all-keys is required"]],
  [["--prefix", "/a", "--read"], ["the user name is missing"]],
  [["my-app", "--prefix", "", "--read"], ["--prefix must not be empty"]],
  [["my-app", "--prefix", "/a", "--read"], ["use /a/ for the keys below it, or '/a*'"]],
  [["my-app", "--prefix", "/a/**", "--read"], ["more than one *"]],
  [["my-app", "--prefix", "*", "--read"], ["for all keys, use --all-keys"]],
  [["root", "--prefix", "/a", "--read"], ["root already has access to all keys"]],
  [["", "--prefix", "/a", "--read"], ["the user name must not be empty"]],
  [
    ["my-app", "--prefix", "/a", "--all-keys"],
    ["cannot be combined", "--read or --write"],
  ],
  [
    ["my-app", "--revoke", "--password-file", "x"],
    ["--prefix or --all-keys is required", "cannot be combined with --revoke"],
  ],
  [
    ["my-app", "--prefix", "/a/", "--read", "--password-file", "nowhere"],
    ["cannot read --password-file nowhere: no such file or directory"],
  ],
  [["my-app", "--prefix", "/a/", "--read", "--password-file", "/dev/null"], ["/dev/null is empty"]],
])("grant: rejects the options %j", async (args, words) => {
  const { code, stdout, stderr } = await cli("grant", ...args, "--endpoints", "http://127.0.0.1:1");
  expect({ code, stdout }).toEqual({ code: EXIT.usage, stdout: "" });
  for (const some of words) expect(stderr).toContain(some);
  expect(stderr).not.toMatch(STACK);
});
