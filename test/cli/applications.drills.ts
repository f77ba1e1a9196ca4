/** Authentication and the configuration of applications. `test/e2e/applications` runs the applications themselves. */
import { X509Certificate } from "node:crypto";
import { appendFileSync, existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test, vi } from "vitest";
import { parse, stringify } from "yaml";
import { readEnvFile } from "../../lib/rendering/parse-env-file";
import { CliProject, STACK } from "../support/cli";
import { userCommands, type ManualUser } from "../support/manual-users";
import { stopAfterFailure } from "../support/stop-after-failure";
import { HANG_MS } from "../support/timeouts";

let project: CliProject;

async function run(line: string, mustSucceed = true) {
  const result = await project.run(line.split(" "), { env: { ETCDCTL_COMMAND_TIMEOUT: "30s" } });
  expect(result.output).not.toMatch(STACK);
  expect(result.code === 0, result.output).toBe(mustSucceed);
  return result;
}

const fails = async (line: string): Promise<string> => (await run(line, false)).output;
const read = (file: string): string => readFileSync(join(project.folder, "pki/e2e.local", file), "utf8");

/** Runs the indented commands in a message. There is no terminal for the question of `up`. */
async function follow(message: string): Promise<void> {
  const commands = message.match(/(?<=^ +)cdktf-etcd .*/gm) ?? expect.fail(message);
  const script = commands.join("\n").replaceAll("cdktf-etcd ", "$CLI ").replace(/ up$/, " up --yes");
  const { code, output } = await project.shell(`set -e\n${script}`);
  expect(code, output).toBe(0);
}

async function addUser(name: string, user: ManualUser): Promise<void> {
  for (const words of userCommands(name, user)) await project.succeeds("etcdctl", ...words);
}

const declared: Record<string, object> = {};

/** Applies the entries in a message, and the earlier ones. Then it removes `clients`, which these tests are without. */
async function declare(message: string): Promise<void> {
  const entries = message.match(/[\w-]+: \{ .* \}/g) ?? expect.fail(message);
  Object.assign(declared, parse(entries.join("\n").replace("/SCOPE/", "/db/")));
  appendFileSync(join(project.folder, "cluster.yaml"), stringify({ clients: declared }));
  await run("up --yes");
  await project.define({ members: 1, auth: true });
}

const ISSUE = "pki issue --client web --no-common-name";
const GATEWAY = "verify --checks gateway-access --output json";
const PATRONI = "connect --client patroni --output patroni";

describe("with auth: true", () => {
  stopAfterFailure();
  beforeAll(async () => {
    project = await CliProject.createKept({ members: 1, auth: true });
  });
  afterAll(() => project.dispose());

  test("pki issue --no-common-name: needs a deployed cluster, which `up` creates without a question", async () => {
    await run("pki init");
    expect(await fails(ISSUE)).toContain("is not deployed");
    expect((await run("up")).stdout).toContain("enabled authentication");
    await run("backup take");
    expect(await fails("pki issue --client operator --no-common-name")).toContain("log in with");
  });

  test("connect: names the entry that Kubernetes needs, then prints its sections", async () => {
    expect(await fails("connect --output kubeadm")).toContain("use --client kube-apiserver");
    const connect = "connect --client kube-apiserver --output";
    await declare(await fails(`${connect} kubeadm`));
    for (const format of ["kubeadm", "kube-apiserver", "k3s"]) {
      const { output } = await run(`${connect} ${format}`);
      expect(
        output.replaceAll(project.folder, "/project").replace(`:${project.firstPort}`, ":2379"),
      ).toMatchSnapshot(format);
    }
    await run("etcdctl --client kube-apiserver compaction 1");
    await run("verify --checks full-access --strict");
  });

  test("connect: advises a new name instead of an ordinary certificate, and prints Patroni's password", async () => {
    await run("pki issue --client ordinary");
    await addUser("ordinary", { readWrite: ["/service/db/"] });
    const advice = await fails("connect --client ordinary --output patroni");
    expect(advice).toContain("use a new name");
    await declare(advice.replace("NEW-NAME", "patroni"));
    await project.shell("rm pki/e2e.local/clients/ordinary.*");

    const password = read("clients/patroni.password").trim();
    const { stdout, stderr } = await run(PATRONI);
    expect(stderr).toBe("");
    expect(stdout).toContain("must start with /service/db/");
    expect(parse(stdout)).toMatchObject({
      etcd3: { hosts: [`127.0.0.1:${project.firstPort}`], protocol: "https", username: "patroni", password },
    });
    await run("etcdctl role grant-permission cdktf-etcd:patroni read /service/db/ --prefix");
    await declare((await run(PATRONI)).stderr);
    expect((await run(PATRONI)).stderr).toBe("");
  });

  test("etcdctl and services: advise --user for a certificate without a common name", async () => {
    const file = "pki/e2e.local/clients/patroni";
    const env = { ETCDCTL_PASSWORD: read("clients/patroni.password").trim(), ETCDCTL_COMMAND_TIMEOUT: "30s" };
    await run("etcdctl --client patroni get /service/db/a");
    for (const command of [
      `etcdctl --cert ${file}.crt --key ${file}.key get /service/db/a`,
      `services list --prefix /service/db/ --cert ${file}.crt --key ${file}.key`,
    ]) {
      expect(await fails(command)).toMatch(/has no common name.*\n.*--user NAME.*ETCDCTL_PASSWORD/);
      const withUser = command.replace(" --", " --user patroni --");
      const { code, output } = await project.run(withUser.split(" "), { env });
      expect(code, output).toBe(0);
    }
  });

  test("services register: advises --user for a certificate without a common name", async () => {
    const file = "pki/e2e.local/clients/patroni";
    const command = `services register web --endpoint web:80 --prefix /service/db/ --cert ${file}.crt --key ${file}.key`;
    const registerUntil = async (line: string, expected: string, env = {}): Promise<void> => {
      const running = project.start(line.split(" "), { env });
      await expect.poll(() => running.output(), { timeout: HANG_MS }).toContain(expected);
      running.child.kill();
      await running.result;
    };

    await registerUntil(command, "without a common name needs --user");
    await registerUntil(`${command} --user patroni`, "registered as /service/db/", {
      ETCDCTL_PASSWORD: read("clients/patroni.password").trim(),
    });
  });

  test("pki renew: keeps certificates without a common name", async () => {
    const files = ["clients/patroni.crt", "members/etcd-0/gateway.crt"];
    const before = files.map(read);
    await run("pki renew --all");
    await run("pki issue --client patroni");
    expect(files.map((file) => new X509Certificate(read(file)).subject)).toEqual(["OU=patroni", "OU=etcd-0"]);
    for (const file of files) expect(before).not.toContain(read(file));
  });

  /** @returns the command that restores it with its users */
  async function takeBackup(): Promise<string> {
    const [, name] = /saved (\S+)/.exec((await run("backup take")).stdout)!;
    return `restore --yes --with-users --from ${name}`;
  }

  test("restore: ends with the entries that give the applications their access back", async () => {
    const { stdout } = await run("restore --yes --with-users");
    expect(stdout).toContain('patroni: { readWrite: ["/service/db/"], password: true }');
    await declare(stdout);
    expect((await run(PATRONI)).stderr).toBe("");
    expect((await run("connect --client kube-apiserver --output k3s")).stderr).toBe("");
  });

  test("verify and pki issue: detect a gateway that runs requests as the member's user", async () => {
    await addUser("etcd-0", { root: true });
    const env = Object.fromEntries(readEnvFile(project.memberFolder("etcd-0").envFile)!);
    await project.signal("etcd-0", "SIGKILL");
    const unsafe = project.startProgram([project.etcd.etcd], {
      env: { ...env, ETCD_CLIENT_CERT_FILE: undefined, ETCD_CLIENT_KEY_FILE: undefined },
    });
    await vi.waitFor(() => run("etcdctl get a"), { timeout: 120_000 });
    expect(await fails(GATEWAY)).toContain("gets the permissions of the member's user");
    expect(await fails(ISSUE)).toContain("not confirmed for");
    unsafe.child.kill();
    await unsafe.result;
    expect(await fails(ISSUE)).toContain("run `cdktf-etcd up");
    expect(existsSync(join(project.folder, "pki/e2e.local/clients/web.key"))).toBe(false);
    expect((await run(PATRONI)).stderr).toContain("cannot check the user");
    await run("up");
    await run(ISSUE);
  });

  test("up and roll: show the other users and ask before they enable authentication, even in a stopped cluster", async () => {
    await run("etcdctl auth disable");
    await addUser("web", { readWrite: ["/web/"] });
    expect((await run("connect --client web --output patroni")).stderr).toContain(
      "needs a user with a password",
    );
    await run("etcdctl user add app:planted");
    await run("etcdctl user grant-role app web");
    const users =
      /have the permissions below.*\n.*\n +app +web +read and write +\/web\/\*\n[^]*password of app and patroni\n[^]*cannot ask/;
    for (const command of ["up", "roll"]) expect(await fails(command)).toMatch(users);
    await run("down");
    const output = await fails("up");
    expect(output).toMatch(/locked out: web;[^]*cannot ask for confirmation/);
    expect(output).toMatch(users);
    expect(output).not.toContain("was changed");
    await run("etcdctl user delete app");
  });

  test("restore: warns about a user that lacks a password, and its advice deletes that of a removed member", async () => {
    for (const name of ["etcd-9", "admin"]) await addUser(name, { root: true });
    const restore = await takeBackup();
    await run("etcdctl user delete etcd-9");
    const { stdout } = await run(restore);
    expect(stdout).toContain("will be locked out: web\n");
    expect(stdout).toContain("users that will come back with the role root: etcd-9\n");
    await follow(stdout);
    expect((await run("grant")).stdout).toContain(
      "full access: admin, etcd-0, kube-apiserver, operator and root",
    );
  });

  test("up and restore: refuse a user root with a password, and their advice replaces it", async () => {
    for (const words of [
      "auth disable",
      "user delete root",
      "user add root:secret",
      "user grant-role root root",
      "auth enable",
    ])
      await run(`etcdctl ${words}`);
    const restore = await takeBackup();
    expect(await fails(restore)).toMatch(/root has a password\n +set auth: keep/);
    await project.define({ members: 1, auth: "keep" });
    await run(restore);
    await project.define({ members: 1, auth: true });
    await follow(await fails("up"));
    await fails("etcdctl --user root:secret get a");
  });

  test("up: turns authentication off for auth: false, after a question", async () => {
    await project.define({ members: 1, auth: false });
    expect(await fails("up")).toMatch(/disable authentication[^]*cannot ask/);
    await run("up --yes");
    await run("etcdctl --client web get a");
  });
});
