import { writeFileSync } from "node:fs";
import { afterAll, beforeAll, beforeEach, describe, expect, test } from "vitest";
import { EXIT } from "../../../lib/cli/exit-codes";
import { defaultEtcd } from "../../support/etcd";
import { inEmptyFolder, type InProcessResult } from "../../support/in-process";
import { RawCluster } from "../../support/raw-cluster";
import { stopAfterFailure } from "../../support/stop-after-failure";
import { cliAs, DENIED, etcdctlAs, remedyLines, runInShell } from "./support/commands";

const APP = "/micro/user-srv/";

beforeEach(() => void inEmptyFolder());

describe("grant with certificates", () => {
  stopAfterFailure();

  let cluster: RawCluster;
  beforeAll(async () => {
    cluster = await RawCluster.start({ binaries: await defaultEtcd(), tls: {}, size: 1 });
  });
  afterAll(() => cluster?.stop());

  const grant = (...args: string[]): Promise<InProcessResult> => cliAs(cluster, "operator", "grant", ...args);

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
    expect(await etcdctlAs(cluster, "my-app", "put", `${APP}a`, "1")).toBe("OK\n");
    expect(await etcdctlAs(cluster, "dashboard", "get", `${APP}a`)).toBe(`${APP}a\n1\n`);
    await expect(etcdctlAs(cluster, "dashboard", "put", `${APP}a`, "2")).rejects.toThrow(DENIED);
    for (const place of ["/micro/user-srv2/a", "/micro/", "/elsewhere"]) {
      await expect(etcdctlAs(cluster, "my-app", "put", place, "1")).rejects.toThrow(DENIED);
      await expect(etcdctlAs(cluster, "my-app", "get", place, "--prefix")).rejects.toThrow(DENIED);
    }
    expect(await cliAs(cluster, "my-app", "grant", "my-app", "--all-keys", "--write")).toMatchObject({
      code: EXIT.external,
      stdout: "",
      stderr: expect.stringContaining("for user my-app: this command needs the role root\n") as string,
    });
    const denied = await cliAs(cluster, "my-app", "services", "list");
    expect(denied).toMatchObject({ code: EXIT.external, stdout: "" });
    expect(denied.stderr).toMatch(
      /^error: permission denied for user my-app\n {2}access comes from clients in the definition, or else from the command `grant`; to list the permissions of this user, run: cdktf-etcd etcdctl --endpoints .* user get my-app --detail\n$/,
    );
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
      declaredIn: null,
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
