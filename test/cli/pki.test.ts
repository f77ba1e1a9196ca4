import { execFileSync } from "node:child_process";
import { existsSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { beforeEach, describe, expect, test } from "vitest";
import { EXIT } from "../../lib/cli/exit-codes";
import { ensurePki } from "../../lib/pki/issue";
import { defaultEtcd } from "../support/etcd";
import { freePortRange } from "../support/free-ports";
import { cli, inEmptyFolder, writeState } from "../support/in-process";
import { daysFromNow, onAws, onLocal } from "../support/pki-project";

const ONE = "name: demo\ntarget: local\nmembers: 1\n";
const ON_AWS =
  "name: demo\ntarget: aws\nmembers: 1\naws: { region: eu-central-1, dns: { domain: etcd.internal } }\n";
const OVER_SSH = "name: demo\ntarget: ssh\nmembers: [{ name: etcd-0, address: 127.0.0.2 }]\nssh: {}\n";
const USING = "using pki/demo.local (demo on this machine)\n";

beforeEach(() => void inEmptyFolder());

function define(text: string): void {
  writeFileSync("cluster.yaml", text);
}

const day = (days: number): string => daysFromNow(days).toISOString().slice(0, 10);
const [CA_END, END] = [day(3650), day(1825)];
const until = (line: string): string => `${line}, valid until ${line.includes("-ca.") ? CA_END : END}`;

const ALL = [
  "pki/demo.local/client-ca.crt",
  "pki/demo.local/peer-ca.crt",
  "pki/demo.local/members/etcd-0/server.crt",
  "pki/demo.local/members/etcd-0/peer.crt",
  "pki/demo.local/members/etcd-0/gateway.crt",
  "pki/demo.local/clients/operator.crt",
];

describe("pki init", () => {
  test("creates all certificates, and keeps them in a second run", async () => {
    define(ONE);
    expect(await cli("pki", "init")).toEqual({
      code: EXIT.ok,
      stdout:
        USING +
        [
          ...ALL.map((file) => until(`created ${file}`)),
          "Back up pki/demo.local/client-ca.key and pki/demo.local/peer-ca.key in a safe place. They are only needed to create certificates, and cannot be recreated.",
          "",
        ].join("\n"),
      stderr: "",
    });
    expect(await cli("pki", "init")).toEqual({
      code: EXIT.ok,
      stdout: USING + ALL.map((file) => `${until(`unchanged ${file}`)}\n`).join(""),
      stderr: "",
    });
  });
});

describe("pki: the folder", () => {
  test.each([
    { yaml: ON_AWS, used: "pki/demo (demo on AWS)" },
    { yaml: OVER_SSH, used: "pki/demo (demo over SSH)" },
    { yaml: ONE, used: "pki/demo.local (demo on this machine)" },
  ])("is $used for all commands", async ({ yaml, used }) => {
    define(yaml);
    for (const command of ["init", "issue etcd-0", "list", "renew"]) {
      const { code, stdout, stderr } = await cli("pki", ...command.split(" "));
      expect([code, stdout.split("\n")[0]], stderr).toEqual([EXIT.ok, `using ${used}`]);
    }
  });

  test("of a local cluster has its own CAs, and stays out of a team's repository", async () => {
    for (const yaml of [ONE, ON_AWS]) {
      define(yaml);
      await cli("pki", "init");
    }
    for (const file of ["client-ca.key", "peer-ca.key", "members/etcd-0/server.key"])
      expect(readFileSync(`pki/demo.local/${file}`)).not.toEqual(readFileSync(`pki/demo/${file}`));
    execFileSync("git", ["init", "--quiet"]);
    expect(execFileSync("git", ["status", "--short", "-uall", "pki"], { encoding: "utf8" })).toBe("");
  });

  test("that `pki renew` uses is that of AWS, even while a local cluster runs", async () => {
    define(ON_AWS);
    for (const on of [onAws, onLocal]) await ensurePki(on({ members: 1 }), { now: daysFromNow(20 - 1825) });
    writeState("local", { name: "demo" });
    const { stdout } = await cli("pki", "renew");
    expect(stdout.match(/^renewed pki\/demo\//gm)).toHaveLength(4);
    expect(stdout).not.toContain("demo.local");
  });

  test("is not that of the local cluster if the definition has errors for AWS", async () => {
    // Only AWS needs the checksum of an unpinned release.
    define(`${ON_AWS}etcd: { release: "3.6.999" }\n`);
    expect((await cli("pki", "init")).stderr).toContain("3.6.999");
    expect(existsSync("pki")).toBe(false);
  });

  test("of a cluster on AWS records its region and its stack", async () => {
    define(ON_AWS);
    await cli("pki", "init");
    expect(readFileSync("pki/demo/deployment", "utf8")).toBe("eu-central-1 demo-aws\n");
  });

  test("of a cluster on AWS is refused for one over SSH with the same name", async () => {
    define(ON_AWS);
    await cli("pki", "init");
    const before = readFileSync("pki/demo/members/etcd-0/server.crt");
    define(OVER_SSH);
    for (const command of [["init"], ["renew", "--all"]])
      expect((await cli("pki", ...command)).stderr).toMatch(
        /belongs to .* aws, not ssh\n.*delete pki\/demo\/target/,
      );
    expect(readFileSync("pki/demo/members/etcd-0/server.crt")).toEqual(before);
    rmSync("pki/demo/target");
    expect((await cli("pki", "init")).code).toBe(EXIT.ok);
  });
});

test.each(["init", "issue etcd-0", "list", "renew"])(
  "pki %s: fails for clusters without TLS or with their own certificates",
  async (command) => {
    const words = ["pki", ...command.split(" ")];
    define(`${ONE}tls: false\n`);
    expect(await cli(...words)).toEqual({
      code: EXIT.usage,
      stdout: "",
      stderr:
        "error: demo has no certificates: its definition sets tls: false\n  remove tls: false to use mutual TLS\n",
    });
    const files = "{ caFile: /srv/ca.crt, certFile: /srv/a.crt, keyFile: /srv/a.key }";
    define(`${ONE}tls: { client: ${files}, peer: ${files}, operator: ${files} }\n`);
    const { code, stderr } = await cli(...words);
    expect(code).toBe(EXIT.usage);
    expect(stderr).toMatch(
      /^error: cdktf-etcd does not manage the certificates of demo: .*\n {2}remove tls from/,
    );
    expect(existsSync("pki")).toBe(false);
  },
);

describe("pki issue", () => {
  test("creates certificates for applications, and missing ones for members", async () => {
    define(ONE);
    await cli("pki", "init");
    rmSync("pki/demo.local/members/etcd-0/peer.key");
    const issued = await cli("pki", "issue", "etcd-0", "--client", "my-app", "--client", "backup");
    expect(issued).toEqual({
      code: EXIT.ok,
      stdout:
        USING +
        [
          until("unchanged pki/demo.local/members/etcd-0/server.crt"),
          until("renewed pki/demo.local/members/etcd-0/peer.crt") +
            ": pki/demo.local/members/etcd-0/peer.key does not exist",
          until("unchanged pki/demo.local/members/etcd-0/gateway.crt"),
          until("created pki/demo.local/clients/my-app.crt"),
          until("created pki/demo.local/clients/backup.crt"),
          "",
        ].join("\n"),
      stderr: "",
    });
    expect(await cli("pki", "issue", "--client", "operator")).toMatchObject({ code: EXIT.ok, stderr: "" });
  });
});

describe("pki list", () => {
  test("prints a table", async () => {
    define(ON_AWS);
    await cli("pki", "init");
    await cli("pki", "issue", "--client", "my-app");
    rmSync("pki/demo/peer-ca.key");
    rmSync("pki/demo/members/etcd-0/peer.crt");
    const { code, stdout, stderr } = await cli("pki", "list");
    expect(code).toBe(EXIT.ok);
    expect(stderr).toBe("");
    expect(stdout.replaceAll(CA_END, "(in 10 y.)").replaceAll(END, "(in 5 y.) ")).toMatchSnapshot();
  });

  test("prints JSON", async () => {
    define(ONE);
    await cli("pki", "init");
    rmSync("pki/demo.local/client-ca.key");
    rmSync("pki/demo.local/clients/operator.crt");
    rmSync("pki/demo.local/clients/operator.key");
    const { code, stdout } = await cli("pki", "list", "--output", "json");
    expect(code).toBe(EXIT.ok);
    const printed = JSON.parse(stdout) as { certificates: { serialNumber: string | null }[] };
    const facts = printed.certificates.map((one) => ({
      ...one,
      serialNumber: one.serialNumber?.replace(/^[0-9A-F]{32}$/, "(32 hexadecimal digits)") ?? null,
    }));
    const time = /\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.000Z/g;
    expect(
      JSON.stringify({ ...printed, certificates: facts }, null, 2).replace(time, "(ISO 8601)"),
    ).toMatchSnapshot();
  });
});

describe("pki renew", () => {
  test("renews certificates that expire soon", async () => {
    define(ONE);
    await ensurePki(onLocal({ members: 1 }), { now: daysFromNow(20 - 1825) });
    const soon = `expires in 19 days, on ${day(20)}\n  run cdktf-etcd pki renew`;
    const warnings = [
      `warning: pki/demo.local/members/etcd-0/server.crt ${soon} etcd-0`,
      `warning: pki/demo.local/members/etcd-0/peer.crt ${soon} etcd-0`,
      `warning: pki/demo.local/members/etcd-0/gateway.crt ${soon} etcd-0`,
      `warning: pki/demo.local/clients/operator.crt ${soon} operator`,
      "",
    ].join("\n");
    for (const command of ["init", "list"])
      expect(await cli("pki", command)).toMatchObject({ code: EXIT.ok, stderr: warnings });

    const before = readFileSync("pki/demo.local/clients/operator.key", "utf8");
    expect(await cli("pki", "renew", "--within", "10d")).toMatchObject({
      stdout: USING + "nothing to renew: no certificate expires within 10d\n",
      stderr: warnings,
    });
    expect(await cli("pki", "renew")).toEqual({
      code: EXIT.ok,
      stdout:
        USING +
        ALL.slice(2)
          .map((file) => `${until(`renewed ${file}`)}\n`)
          .join(""),
      stderr: "",
    });
    expect(readFileSync("pki/demo.local/clients/operator.key", "utf8")).not.toBe(before);
  });

  test("prints a warning for a CA that expires soon, but does not renew it", async () => {
    define(ONE);
    await ensurePki(onLocal({ members: 1 }), { now: daysFromNow(90 - 3650) });
    const before = readFileSync("pki/demo.local/client-ca.crt", "utf8");
    const { code, stdout, stderr } = await cli("pki", "renew", "--all");
    expect(code).toBe(EXIT.ok);
    expect(stdout.match(/^renewed /gm)).toHaveLength(4);
    expect(stdout).toContain(`renewed pki/demo.local/clients/operator.crt, valid until ${day(90)}`);
    expect(stderr).toMatch(
      /^warning: pki\/demo.local\/client-ca\.crt expires in 89 days, on \S+\n {2}replace the CA/,
    );
    expect(readFileSync("pki/demo.local/client-ca.crt", "utf8")).toBe(before);
  });

  test("renews what it can, and fails if a CA expires within the given time", async () => {
    define(ONE);
    await ensurePki(onLocal({ members: 1 }), { now: daysFromNow(20 - 3650) });
    expect((await cli("pki", "renew")).stdout.match(/^renewed /gm)).toHaveLength(4);
    const { code, stdout, stderr } = await cli("pki", "renew", "--cluster", "cluster.yaml");
    expect({ code, stdout }).toEqual({ code: EXIT.external, stdout: USING });
    expect(stderr).toContain(`pki/demo.local/peer-ca.crt expires on ${day(20)}`);
    expect(stderr).toContain("run `cdktf-etcd pki rotate-ca --cluster cluster.yaml`");
    expect((await cli("pki", "renew", "--within", "10d")).code).toBe(EXIT.ok);
  });

  test.each<[string[], string]>([
    [["--all", "etcd-0"], "--all cannot be combined with names (etcd-0)"],
    [["nobody"], "no certificate found for nobody; there are certificates for etcd-0, operator"],
    [["--within", "soon"], '--within must be a duration like "30d" or "12h", got "soon"'],
    [["--within", "-1d"], '--within must be a duration like "30d" or "12h", got "-1d"'],
    [["--within", "30"], '--within must be a duration like "30d" or "12h", got "30"'],
  ])("rejects the options %j", async (args, words) => {
    define(ONE);
    await cli("pki", "init");
    const { code, stderr } = await cli("pki", "renew", ...args);
    expect(code, stderr).toBe(EXIT.usage);
    expect(stderr).toContain(words);
  });
});

describe("pki rotate-ca", () => {
  test.each<[string, string, ("local" | "aws")[], string]>([
    ["without TLS", `${ONE}tls: false\n`, ["local"], "its definition sets tls: false"],
    ["if the cluster is not deployed", ONE, [], "cluster demo on this machine is not deployed"],
    ["locally if the definition is for AWS", ON_AWS, ["local"], "no terraform.demo-aws.tfstate"],
    ["without confirmation", ONE, ["local"], "cannot ask for confirmation"],
  ])("does not start %s", async (_title, definition, targets, message) => {
    // The command plans the change before it asks, for which it needs etcd and free ports.
    const [{ etcd: etcdPath }, port] = [await defaultEtcd(), await freePortRange(2)];
    define(`${definition}local: ${JSON.stringify({ etcdPath, clientPort: port, peerPort: port + 1 })}\n`);
    await cli("pki", "init");
    for (const target of targets) writeState(target, { name: "demo" });
    const { code, stderr } = await cli("pki", "rotate-ca");
    expect(code, stderr).toBe(stderr.includes("is not deployed") ? EXIT.external : EXIT.usage);
    expect(stderr).toContain(message);
    expect(existsSync("pki/demo.local/new-cas.crt")).toBe(false);
  });
});

test.each(["list", "issue --client app", "renew"])(
  "pki %s: without the folder, names the other clusters",
  async (line) => {
    define(ONE);
    writeState("aws", { name: "shop" }, "shop");

    const { code, stderr } = await cli("pki", ...line.split(" "));
    expect(code).toBe(EXIT.external);
    expect(stderr).toMatch(
      /demo.local does not exist\n.*shop on AWS; --cluster FILE[^]*run cdktf-etcd pki init\n$/,
    );

    await cli("pki", "init");
    expect((await cli("pki", ...line.split(" "))).code).toBe(EXIT.ok);
  },
);
