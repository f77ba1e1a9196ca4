import { afterAll, beforeAll, beforeEach, describe, expect, test } from "vitest";
import { EXIT } from "../../../lib/cli/exit-codes";
import { defaultEtcd } from "../../support/etcd";
import { inEmptyFolder, type InProcessResult } from "../../support/in-process";
import { userCommands } from "../../support/manual-users";
import { RawCluster } from "../../support/raw-cluster";
import { stopAfterFailure } from "../../support/stop-after-failure";
import { cliAs, DENIED, etcdctlAs, remedyLines, runInShell } from "./support/commands";

const APP = "/micro/user-srv/";

beforeEach(() => void inEmptyFolder());

describe("grant with --endpoints", () => {
  stopAfterFailure();

  let cluster: RawCluster;
  beforeAll(async () => {
    cluster = await RawCluster.start({ binaries: await defaultEtcd(), tls: {}, size: 1 });
    const commands = [
      ...userCommands("my-app", { readWrite: [APP] }),
      ...userCommands("dashboard", { read: ["/micro/"] }),
    ];
    for (const words of commands) await cluster.etcdctl(words);
  });
  afterAll(() => cluster?.stop());

  const grant = (...args: string[]): Promise<InProcessResult> => cliAs(cluster, "operator", "grant", ...args);

  test("prints the permissions of a user, and how to enable authentication", async () => {
    const { clientAuthority, operator } = cluster.secrets!;
    const tls = `--cacert ${clientAuthority.caFile} --cert ${operator.certFile} --key ${operator.keyFile}`;
    const etcdctl = `cdktf-etcd etcdctl --endpoints ${cluster.endpoints[0]} ${tls}`;
    expect(await grant("my-app")).toEqual({
      code: EXIT.ok,
      stdout: `USER    ROLE    ACCESS          KEYS
my-app  my-app  read and write  /micro/user-srv/*
`,
      stderr: `warning: authentication is not enabled: every client can read and write all keys, and create users that keep this access
  to enable it, create users with etcdctl for the applications that already use the cluster, then run:
    ${etcdctl} user add root --no-password
    ${etcdctl} user grant-role root root
    ${etcdctl} user add operator --no-password
    ${etcdctl} user grant-role operator root
    ${etcdctl} auth enable
`,
    });
  });

  test("names etcdctl for a missing user", async () => {
    expect(await grant("other")).toEqual({
      code: EXIT.external,
      stdout: "",
      stderr: "error: user other not found\n  to create it, use `etcdctl user add`\n",
    });
  });

  test("limits users to their keys after the printed commands have enabled authentication", async () => {
    const { stderr } = await grant();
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
    expect(await cliAs(cluster, "my-app", "grant", "my-app")).toMatchObject({
      code: EXIT.external,
      stdout: "",
      stderr: expect.stringContaining("for user my-app: this command needs the role root\n") as string,
    });
    const denied = await cliAs(cluster, "my-app", "services", "list");
    expect(denied).toMatchObject({ code: EXIT.external, stdout: "" });
    expect(denied.stderr).toMatch(
      /^error: permission denied for user my-app\n {2}.*`etcdctl role grant-permission .*; to list the permissions of this user, run: cdktf-etcd etcdctl --endpoints .* user get my-app --detail\n$/,
    );
  });

  test("lists the permissions of all users", async () => {
    expect((await grant()).stdout).toMatch(
      /^dashboard +dashboard +read +\/micro\/\*$.*^operator +root +read and write +all keys$/ms,
    );
    await cluster.etcdctl(["role", "grant-permission", "dashboard", "write", "/é \n", "--prefix"]);
    const { stdout } = await grant("dashboard", "--output", "json");
    const base64 = (text: string): string => Buffer.from(text, "latin1").toString("base64");
    const own = { role: "dashboard", prefix: "/micro/", key: base64("/micro/"), rangeEnd: base64("/micro0") };
    expect(JSON.parse(stdout)).toEqual({
      schemaVersion: 1,
      declaredIn: null,
      isAuthEnabled: true,
      changes: [],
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
