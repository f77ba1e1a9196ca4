/** Files in the forms in which people save them. test/cluster tests the content of definitions. */
import { execFileSync, spawnSync } from "node:child_process";
import { appendFileSync, readFileSync, truncateSync, writeFileSync } from "node:fs";
import { beforeEach, describe, expect, test } from "vitest";
import { parse } from "yaml";
import { EXIT } from "../../lib/cli/exit-codes";
import { pkiLayout } from "../../lib/cluster/pki-layout";
import { TestAuthority } from "../support/certificates";
import { CLI, STACK } from "../support/cli";
import { cli, inEmptyFolder, writeState } from "../support/in-process";

beforeEach(() => void inEmptyFolder());

const BOM = "\ufeff";
const NOWHERE = "--endpoints 127.0.0.1:1";
const MEMBERS = { etcd_members: { value: [{ name: "one", address: "192.0.2.1" }] }, owner: { value: "Zoë" } };

/** Commands that read the text file `input`. */
const READERS = {
  "--cluster": "render etcd-0 --cluster input",
  "ssh.membersFrom": "render one",
  "--outputs-file": "status --outputs-file input",
  "--password-file": `connect --output patroni --user app --password-file input ${NOWHERE}`,
};

async function run(command: string, input?: string | Buffer) {
  writeFileSync("cluster.yaml", "name: a\ntarget: ssh\nssh: { membersFrom: input }\n");
  if (input !== undefined) writeFileSync("input", input);
  const result = await cli(...command.split(" "));
  expect(result.stderr).not.toMatch(STACK);
  return result;
}

test("--outputs-file: selects one of 44,000 clusters", async () => {
  // Only stubs fit into the 2 MiB that a file can have.
  const stubs = Array.from({ length: 44_000 }, (_, name) => ({ schemaVersion: 2, name, members: [] }));
  const members = [{ name: "a", endpoint: "http://h:1", peerUrl: "http://h:2", address: "h" }];
  const last = { schemaVersion: 2, name: "last", target: "local", members, learners: [] };
  const { stdout, stderr } = await run("connect --outputs-file last=input", JSON.stringify([...stubs, last]));
  expect(stdout, stderr).toContain("http://h:1");
});

describe.each(Object.entries(READERS))("%s", (_, command) => {
  test.each([
    ["UTF-16", Buffer.from(`${BOM}secret\r\n`, "utf16le")],
    ["UTF-16 without a byte order mark", Buffer.from("secret", "utf16le")],
    ["Windows-1252", Buffer.from("sécret\r\n", "latin1")],
  ])("refuses %s", async (_, input) => {
    const { code, stderr } = await run(command, input);
    expect(stderr).toMatch(/input: it is not UTF-8 text\n {2}save it as UTF-8\n/);
    expect(code).toBe(EXIT.usage);
  });
});

test.each(Object.entries({ ...READERS, "--cacert": `status --cacert input ${NOWHERE}` }))(
  "%s: refuses a file of 3 GB, and one without an end",
  async (_, command) => {
    writeFileSync("input", "");
    truncateSync("input", 3e9);
    expect((await run(command)).stderr).toContain("input: it is larger than 2 MiB");
    execFileSync("ln", ["-sf", "/dev/zero", "input"]);
    expect((await run(command)).stderr).toContain("input: it is larger than 2 MiB");
  },
);

test("standard input: has the same limit and encoding as a file", () => {
  const args = [...CLI, "status", "--outputs-file", "-"];
  const errorFor = (input: string | Buffer) => spawnSync(process.execPath, args, { input }).stderr.toString();
  expect(errorFor(Buffer.alloc(5 * 2 ** 20, " "))).toContain("it is larger than 2 MiB");
  expect(errorFor(Buffer.from("{}", "utf16le"))).toContain("save it as UTF-8");
  expect(errorFor(`${BOM}{}`)).toContain("no output of an etcd cluster found in standard input");
});

test("ssh.membersFrom: accepts a byte order mark and Windows line endings", async () => {
  const text = JSON.stringify(MEMBERS, undefined, 2);
  const clean = await run("render one", text);
  expect(clean.code).toBe(EXIT.ok);
  expect(await run("render one", BOM + text.replaceAll("\n", "\r\n"))).toEqual(clean);
});

test.each([READERS["ssh.membersFrom"], READERS["--outputs-file"]])(
  "%s: refuses deep nesting",
  async (command) => {
    const { code, stderr } = await run(command, `{"etcd_members": ${"[".repeat(1e5)}${"]".repeat(1e5)}}`);
    expect(stderr).toContain("input is nested deeper than 50 levels");
    expect(code).toBe(EXIT.usage);
  },
);

test("--cluster: prints only the first errors, and refuses thousands of keys", async () => {
  const errorsFor = async (length: number) => {
    const keys = Array.from({ length }, (_, index) => `k${index}: 1\n`).join("");
    return (await run(READERS["--cluster"], `name: a\ntarget: local\n${keys}`)).stderr;
  };
  expect(await errorsFor(500)).toMatch(/^(input:.* unknown key\n.*\n){20}… and 480 more\n500 errors in the/);
  expect(await errorsFor(25_000)).toMatch(/^input:\d+:\d+: too many keys and values\n/);
});

test("ssh.membersFrom: refuses a long list before it validates the items", async () => {
  const { stderr } = await run("render one", JSON.stringify({ etcd_members: Array(1e4).fill({}) }));
  expect(stderr).toContain("etcd_members in input is not a list of up to 7 members");
});

test("init: reads a .gitignore from Windows", async () => {
  writeFileSync(".gitignore", `${BOM}pki/\r\n`);
  const { stdout, stderr } = await cli("init", "demo");
  expect(stdout + stderr).toMatch(/\.gitignore.*\.cdktf-etcd/s);
  expect(stdout + stderr).not.toMatch(/\.gitignore.*pki\//);
});

test("status: names the peer CA in pki/ if etcd cannot read it", async () => {
  writeFileSync("cluster.yaml", "name: demo\ntarget: local\n");
  await cli("pki", "init");
  const { clientCa, peerCa, client } = pkiLayout({ name: "demo", target: "local" });
  const members = [
    { name: "a", endpoint: "https://127.0.0.1:1", peerUrl: "https://127.0.0.1:3", address: "127.0.0.1" },
  ];
  const tls = { caFile: clientCa.certFile, ...client("operator") };
  writeState("local", { schemaVersion: 2, name: "demo", target: "local", members, learners: [], tls });
  appendFileSync(peerCa.certFile, BOM + readFileSync(clientCa.certFile, "utf8"));
  expect((await cli("status")).stderr).toContain(`${peerCa.certFile} has a block in line`);
});

test.each([`${BOM}sécret\r\n`, "sécret\r"])(
  "--password-file: reads the password that an editor shows in %j",
  async (input) => {
    const { stdout, stderr } = await run(READERS["--password-file"], input);
    expect(parse(stdout), stderr).toMatchObject({ etcd3: { password: "sécret" } });
  },
);

describe("a second CA in a PEM file", () => {
  const COMMAND = `services list --cacert input ${NOWHERE}`;
  let pem: string;
  beforeEach(async () => {
    pem = `${readFileSync((await TestAuthority.create("ca")).caFile, "utf8").trim()}\n`;
  });
  const appended = (second: string | Buffer) => Buffer.concat([Buffer.from(pem), Buffer.from(second)]);

  async function expectAccepted(input?: Buffer): Promise<void> {
    expect((await run(COMMAND, input)).stderr).toContain("connection refused");
  }

  test.each<[string, () => string | Buffer]>([
    ["Windows line endings", () => pem.replaceAll("\n", "\r\n")],
    ["spaces at the ends of lines", () => pem.replaceAll("\n", " \t\n")],
    ["no final line break", () => pem.trim()],
    ["an indented body", () => pem.replace(/^(?=[^-])/gm, "  ")],
    ["a comment in Windows-1252", () => Buffer.from(`# Zoë's CA\n${pem}`, "latin1")],
    ["a byte order mark before a comment", () => `${BOM}Bag Attributes\n${pem}`],
    ["headers", () => pem.replace("\n", "\nProc-Type: 4,CRL\n\n")],
  ])("is accepted with %s", (_, second) => expectAccepted(appended(second())));

  test.each<[string, () => string | Buffer]>([
    ["a byte order mark is before it", () => BOM + pem],
    ["it is in UTF-16", () => Buffer.from(BOM + pem.replaceAll("\n", "\r\n"), "utf16le")],
  ])("is refused if %s, and the printed command repairs it", async (cause, second) => {
    const { code, stderr } = await run(COMMAND, appended(second()));
    const line = pem.split("\n").length;
    expect(stderr).toContain(`--cacert input has a block in line ${line} that etcd cannot read: ${cause}`);
    expect(code).toBe(EXIT.usage);

    execFileSync("sh", ["-c", /perl .*/.exec(stderr)![0]]);
    expect(readFileSync("input", "utf8")).toBe(pem + pem);
    await expectAccepted();
  });

  test.each<[string, () => string, string]>([
    ["indentation", () => pem.replace(/^/gm, "  "), "-----BEGIN does not start its line"],
    ["no line break before the next", () => pem.trim() + pem, "do not each have a line of their own"],
    ["spaces for line breaks", () => pem.replaceAll("\n", " "), "do not each have a line of their own"],
    ["carriage returns only", () => pem.replaceAll("\n", "\r"), "do not each have a line of their own"],
    ["no end", () => pem.slice(0, 200), "do not each have a line of their own"],
    ["a lost character", () => pem.replace("\nM", "\n"), "its content is damaged"],
    ["a lost line", () => pem.replace(/\nM.*/, ""), "its content is damaged"],
    ["a no-break space", () => pem.replace("\nM", "\n\u00a0M"), "its content is damaged"],
  ])("is refused with %s", async (_, second, cause) => {
    const { code, stderr } = await run(COMMAND, appended(second()));
    expect(stderr).toContain(cause);
    expect(code).toBe(EXIT.usage);
  });
});
