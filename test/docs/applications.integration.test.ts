import { appendFileSync, existsSync, readFileSync, symlinkSync } from "node:fs";
import { join, resolve } from "node:path";
import { afterAll, beforeAll, beforeEach, describe, expect, onTestFinished, test, vi } from "vitest";
import { parse, stringify } from "yaml";
import { EXIT } from "../../lib/cli/exit-codes";
import { CliProject, STACK } from "../support/cli";
import { blocksOf } from "../support/doc-blocks";
import { userCommands } from "../support/manual-users";
import { slowLink } from "../support/network/slow-link";
import { stopAfterFailure } from "../support/stop-after-failure";
import { HANG_MS, WAIT } from "../support/timeouts";

const PAGE = "applications.md";

const clientsOf = (heading: string): object =>
  (parse(blocksOf(PAGE, heading, "yaml").join("")) as { clients: object }).clients;

/** Runs shell blocks that must succeed, and returns their output. */
async function follow(project: CliProject, ...blocks: string[]): Promise<string> {
  expect(blocks).not.toEqual([]);
  const { code, output } = await project.shell(["set -e", ...blocks].join("\n"));
  expect(code, `${blocks.join("")}\n${output}`).toBe(EXIT.ok);
  expect(output).not.toMatch(STACK);
  return output;
}

async function declare(project: CliProject, clients: object): Promise<void> {
  await project.define({ members: 1 });
  appendFileSync(join(project.folder, "cluster.yaml"), stringify({ clients }));
}

/** Checks that the page's TypeScript client gets an event after its connection has gone silent. */
async function expectWatchToResume(project: CliProject): Promise<void> {
  const link = await slowLink(project.endpoints()[0]!, { roundTripMs: 0, bytesPerSecond: Infinity });
  onTestFinished(() => link.stop());
  const connection = JSON.parse(readFileSync(join(project.folder, "etcd.json"), "utf8")) as object;
  await project.write("etcd.json", JSON.stringify({ ...connection, endpoints: [link.endpoint] }));
  symlinkSync(resolve("node_modules"), join(project.folder, "node_modules"));

  const program = `${/```ts\n(.*?)```/s.exec(readFileSync(`docs/${PAGE}`, "utf8"))![1]}
    const watcher = await etcd.watch().key("/my-app/event").create();
    watcher.on("put", ({ value }) => console.log(String(value)));
    console.log("watching");`;
  const client = project.startProgram([process.execPath, "--input-type=module", "--eval", program]);
  await expect.poll(() => client.output(), WAIT).toContain("watching\n");

  link.silence();
  await project.succeeds("etcdctl", "put", "/my-app/event", "resumed");
  await expect.poll(() => client.output(), WAIT).toContain("resumed\n");
}

describe("docs/applications.md", { timeout: HANG_MS }, () => {
  let project: CliProject;
  const read = ["etcdctl", "--client", "my-app", "get", "/my-app/hello", "--print-value-only"];

  stopAfterFailure();
  beforeAll(async () => {
    project = await CliProject.createKept({ name: "demo", members: 1, auth: "keep" });
    await project.succeeds("up");
  }, HANG_MS);
  // Slow disks delay commits.
  beforeEach(() => void vi.stubEnv("ETCDCTL_COMMAND_TIMEOUT", "30s"));
  afterAll(() => project?.dispose(), HANG_MS);

  test("auth: keep: verify reports a user that an application has created before authentication", async () => {
    const early = await project.run(["pki", "issue", "--client", "early"]);
    expect(early.stderr).toMatch(
      /^warning: authentication is not enabled: .*\n.*set auth: true.*\n {4}cdktf-etcd up$/m,
    );
    const pki = "pki/demo.local";
    const asEarly = [
      `--cacert=${pki}/client-ca.crt`,
      `--cert=${pki}/clients/early.crt`,
      `--key=${pki}/clients/early.key`,
    ];
    await project.etcdctl(["user", "add", "early", "--no-password", ...asEarly]);
    await project.etcdctl(["user", "grant-role", "early", "root", ...asEarly]);

    const administrators = ["root", "operator"].flatMap((name) => userCommands(name, { root: true }));
    for (const words of [...administrators, ["auth", "enable"]]) await project.succeeds("etcdctl", ...words);
    expect(await project.succeeds("verify")).toContain("besides root and operator: early\n");
  });

  test("auth: keep: commands print the remedy if the operator has no user", async () => {
    await project.etcdctl(["user", "delete", "operator"]);
    let remedy: string[] = [];
    for (const command of [["grant"], ["etcdctl", "get", "/app/colour"]]) {
      const { stderr } = await project.run(command);
      expect(stderr).toContain("permission denied for user operator, which needs the role root\n");
      remedy = stderr.match(/^ +cdktf-etcd .*/gm) ?? [];
      expect(remedy).toHaveLength(3);
    }
    await follow(project, ...remedy.map((line) => line.replace("cdktf-etcd ", "$CLI ")));
  });

  test("clients: an application can access only its own keys", async () => {
    await declare(project, { ...clientsOf("Give an application access"), ...clientsOf("The HTTP gateway") });
    const output = await follow(project, ...blocksOf(PAGE, "Give an application access", "sh"));
    expect(output).toContain("/my-app/hello\nworld\n");
    expect(output).toContain("not in the definition: early\n");

    const denied = await project.run(["etcdctl", "--client", "my-app", "put", "/config/colour", "red"]);
    expect(denied.output).toContain("permission denied");
    const another = { ETCDCTL_USER: "other:user", ETCDCTL_PASSWORD: "else" };
    expect(await project.run(read, { env: another })).toMatchObject({ code: EXIT.ok, stdout: "world\n" });
  });

  test("clients: APISIX logs in with the password beside its certificate", async () => {
    expect(existsSync(join(project.folder, "pki/demo.local/clients/apisix.password"))).toBe(true);
    // APISIX starts with this request: https://github.com/apache/apisix/issues/4143
    await project.succeeds("etcdctl", "--client", "apisix", "get", "--prefix", "/apisix");
  });

  test("TypeScript client: keeps its watch if a connection goes silent, until its entry is deleted", async () => {
    await follow(project, ...blocksOf(PAGE, "Client libraries", "sh"));
    await expectWatchToResume(project);

    await declare(project, {});
    const output = await project.succeeds("up", "--yes");
    expect(output).toContain("client my-app: delete its user\n");
    expect(output).toContain("to end open watches");
    expect((await project.run(read)).output).toContain("permission denied");
  });
});

test(
  "docs/applications.md: without TLS, etcdctl gives an application only its keys",
  { timeout: HANG_MS },
  async () => {
    vi.stubEnv("ETCDCTL_COMMAND_TIMEOUT", "30s");
    const project = await CliProject.create({ members: 1, tls: false });
    await project.succeeds("up");
    // etcdctl asks for the passwords.
    await follow(project, "yes secret | {", ...blocksOf(PAGE, "Without TLS", "sh"), "}");

    const login = "export ETCDCTL_PASSWORD=secret";
    await follow(project, login, "$CLI roll --all --user root", "$CLI etcdctl --user my-app put /my-app/a 1");
    const denied = await project.shell(`${login}; $CLI etcdctl --user my-app put /other/a 1`);
    expect(denied.output).toContain("permission denied");
    expect((await project.run(["etcdctl", "get", "/my-app/a"])).code).not.toBe(EXIT.ok);
  },
);
