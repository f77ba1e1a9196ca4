/** `grant`, `connect`, `etcdctl`, `services` and `pki issue` for a definition with `clients`. */
import { existsSync, readFileSync, renameSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, beforeEach, expect, test, vi } from "vitest";
import { parse, stringify } from "yaml";
import { EXIT } from "../../../lib/cli/exit-codes";
import { CliProject } from "../../support/cli";
import { cli, inEmptyFolder } from "../../support/in-process";
import { stopAfterFailure } from "../../support/stop-after-failure";
import { HANG_MS } from "../../support/timeouts";

const FILES = "pki/e2e.local/clients";
const clients: Record<string, object> = {
  shop: { readWrite: ["/shop/"], read: ["/prices/"] },
  web: { readWrite: ["/web/"], password: true },
};
let project: CliProject;
let definition: string;

stopAfterFailure();
beforeAll(async () => {
  project = await CliProject.createKept({ members: 1 });
  definition = readFileSync(join(project.folder, "cluster.yaml"), "utf8");
  await declare();
  await project.succeeds("up");
});
afterAll(() => project.dispose());
beforeEach(() => {
  inEmptyFolder();
  process.chdir(project.folder);
  vi.stubEnv("ETCDCTL_COMMAND_TIMEOUT", "30s");
});

const declare = () => project.write("cluster.yaml", definition + stringify({ clients }));
const passwordOf = (name: string): string => readFileSync(`${FILES}/${name}.password`, "utf8").trim();

async function run(line: string, code: number = EXIT.ok): Promise<string> {
  const result = await cli(...line.split(" "));
  expect(result.code, result.stdout + result.stderr).toBe(code);
  return result.stdout + result.stderr;
}
const refused = (line: string): Promise<string> => run(line, EXIT.usage);

/** Writes the entries in the messages, and runs `up`. */
async function follow(...messages: string[]): Promise<void> {
  for (const message of messages) {
    const [, entry = ""] =
      /write\s+`(.*?)`,\s+and\s+run\s+`cdktf-etcd up`/.exec(message) ?? expect.fail(message);
    Object.assign(clients, parse(entry));
  }
  await declare();
  await project.succeeds("up", "--yes");
}

test("grant: lists the users, and names the definition", async () => {
  expect(await run("grant")).toMatch(/shop .*\/shop\/\*[^]*declared under clients in cluster\.yaml\n$/);
  expect(JSON.parse(await run("grant web --output json"))).toMatchObject({ declaredIn: "cluster.yaml" });
  expect(await run("grant new", EXIT.external)).toContain('write `new: { readWrite: ["/PREFIX/"] }`');
});

test("connect: names the password file, and prints the password only for Patroni", async () => {
  const json = await run("connect --client web --output json");
  expect(JSON.parse(json)).toMatchObject({
    user: "web",
    passwordFile: join(project.folder, FILES, "web.password"),
  });
  const shell = await run("connect --client web");
  expect(json + shell).not.toContain(passwordOf("web"));
  expect((await project.shell(`${shell}\netcdctl put /web/a 1`)).output).toBe("OK\n");

  expect(parse(await run("connect --client web --output patroni"))).toMatchObject({
    etcd3: { username: "web", password: passwordOf("web") },
  });
  for (const options of ["shop", "web --user other"]) {
    expect(JSON.parse(await run(`connect --output json --client ${options}`))).toMatchObject({
      passwordFile: null,
    });
  }
});

test("etcdctl and services: log in with the client's password, unless --user is given", async () => {
  vi.stubEnv("ETCDCTL_PASSWORD", "of a different user");
  expect(await project.succeeds("etcdctl", "--client", "web", "put", "/web/a", "2")).toBe("OK\n");
  await run("services list --client web --prefix /web/services/");
  await run("services list --client web --user web --prefix /web/services/", EXIT.external);
});

test("connect and services: report a missing password file", async () => {
  renameSync(`${FILES}/web.password`, "password");
  expect(await run("connect --client web")).toContain("copy web.password beside the certificate");
  expect(await run("services list --client web", EXIT.external)).toContain("copy web.password");
  renameSync("password", `${FILES}/web.password`);
});

test("pki issue --no-common-name: refuses a client that is not declared with a password", async () => {
  const before = readFileSync(`${FILES}/shop.crt`);
  expect(await refused("pki issue --client shop --no-common-name")).toMatch(/new name.*password: true/);
  expect(await refused("pki issue --client api --no-common-name")).toMatch(/`api: .*password: true/);
  expect(readFileSync(`${FILES}/shop.crt`)).toEqual(before);
  expect(existsSync(`${FILES}/api.crt`)).toBe(false);
  await run("pki issue --client web --no-common-name");
});

test("connect: shows the entries for new applications, which then work", async () => {
  const lines = [
    "connect --client k3s --output k3s",
    "connect --client patroni --output patroni",
    "connect --client app",
  ];
  expect(await refused("connect --client shop --output patroni")).toContain("use a new name");
  expect(await refused("connect --client web --output k3s")).toContain("use --client with a new name");
  expect(await refused("connect --client web --user shop --output patroni")).toContain("omit --user");

  const advice = [await refused(lines[0]!), await refused(lines[1]!), await run(lines[2]!, EXIT.external)];
  expect(advice.join()).not.toMatch(/grant|pki issue|openssl/);
  clients["k3s"] = { root: true };
  await declare();
  expect(await run(lines[0]!, EXIT.external)).toContain("to create it, run `cdktf-etcd up`");
  await run("pki init");
  expect(await run(lines[0]!)).toMatch(/is not applied\n +run `cdktf-etcd up`/);

  await follow(...advice);
  for (const line of lines) expect(await run(line)).not.toContain("warning");
});

test("etcdctl, services and verify: show the entry that allows a denied request", async () => {
  const put = ["etcdctl", "--client", "web", "put", "/PREFIX/a", "1"];
  const verify = `verify --checks authentication --cert ${FILES}/app.crt --key ${FILES}/app.key`;
  const register = "services register api --endpoint api:80 --client shop";

  await follow(
    (await project.run(put)).stderr,
    await run(register, EXIT.external),
    await run(verify, EXIT.unhealthy),
  );
  await project.succeeds(...put);
  await run(verify);

  const running = project.start(register.split(" "));
  await expect.poll(() => running.output(), { timeout: HANG_MS }).toContain("registered as /micro/api/");
  running.child.kill();
  await running.result;
});

test.each([
  ["etcdctl", "--client web", "compaction 1"],
  ["etcdctl", "--client web", "endpoint hashkv"],
  ["etcdctl", "--client web", "defrag"],
  ["etcdctl", "--client web", "snapshot save denied.db"],
  ["etcdctl", "--client web", "user list"],
  ["grant", `--cert ${FILES}/shop.crt --key ${FILES}/shop.key`, ""],
])("%s %s %s: advises the operator, and no entry", async (command, login, rest) => {
  const { stderr } = await project.run(`${command} ${login} ${rest}`.trim().split(" "));
  const options = login.match(/--\w+/g)!.join(" and ");
  expect(stderr).toContain(`needs the role root\n  to run it as the operator, omit ${options}\n`);
  await project.succeeds(...`${command} ${rest}`.trim().split(" "));
});

test("etcdctl: gives no advice if the command succeeds, or fails for a different reason", async () => {
  const lock = await project.shell(
    "$CLI etcdctl --client web lock /web/lock -- sh -c 'echo etcdserver: permission denied >&2'",
  );
  expect(lock).toMatchObject({ code: 0, stderr: "etcdserver: permission denied\n" });

  const endpoints = `https://127.0.0.1:${project.firstPort},https://127.0.0.1:${project.firstPort + 1}`;
  const files = `--cacert ${FILES}/../client-ca.crt --cert ${FILES}/shop.crt --key ${FILES}/shop.key`;
  const health = await project.shell(
    `$CLI etcdctl --endpoints ${endpoints} ${files} --command-timeout 2s endpoint health`,
  );
  expect(health.stderr).toMatch(/etcdserver: permission denied[^]*unhealthy cluster\n$/);
});

test("services: warns that declaring a removed client makes its key valid again", async () => {
  delete clients["app"];
  await follow();
  expect(await run("services list --client app", EXIT.external)).toContain("has leaked, use a new name");
});

test("grant: advises clients and up if authentication is off", async () => {
  await project.etcdctl(["auth", "disable"]);
  expect(await run("grant")).toMatch(/declare the applications .* in clients, then run:\n +cdktf-etcd up\n/);
});
