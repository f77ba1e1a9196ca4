import { appendFileSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { EndpointProblem, MemberClient, parseEndpoints } from "../../lib/client";
import { verify } from "../../lib/verification";
import * as handshakes from "../../lib/verification/probes/tls-handshake";
import { CliProject } from "../support/cli";
import { defaultEtcd } from "../support/etcd";
import { userCommands } from "../support/manual-users";
import { RawCluster, type RawClusterOptions } from "../support/raw-cluster";
import { failedChecks } from "./support/reports";

async function start(options: Partial<RawClusterOptions>): Promise<RawCluster> {
  const cluster = await RawCluster.start({ binaries: await defaultEtcd(), tls: {}, ...options });
  onTestFinished(() => cluster.stop());
  return cluster;
}

/** Runs the commands that a failing `verify` prints, word for word, and returns their output. */
async function followAdvice(project: CliProject, args: string[]): Promise<string> {
  const { code, stdout } = await project.run(args);
  expect(code, stdout).toBe(1);
  const commands = [...stdout.matchAll(/`([^`]+)`/g)].map(([, command = ""]) => command);
  expect(commands, stdout).not.toEqual([]);
  const result = await project.shell(
    commands.map((one) => one.replace(/^cdktf-etcd /, "$CLI ")).join(" && "),
  );
  expect(result.code, stdout + result.output).toBe(0);
  return result.output;
}

test("AuthStatus: only known places send it, because it crashes etcd 3.4", () => {
  const senders = ["lib", "templates"]
    .flatMap((folder) => readdirSync(folder, { recursive: true }).map((name) => `${folder}/${String(name)}`))
    .filter((file) => /\.(ts|hbs)$/.test(file))
    .flatMap(
      (file) =>
        readFileSync(file, "utf8")
          .match(/\bauthStatus\b|\bauth[ /",]+status\b/g)
          ?.map(() => file) ?? [],
    );
  expect(senders.toSorted()).toEqual([
    // Only `up`, `roll` and `restore` use this one. Their members run 3.5 or later.
    "lib/access/users.ts",
    // etcd-3.4.drills.ts covers this one.
    "lib/verification/checks/authentication.ts",
  ]);
});

test("verify: every security check that cannot finish warns, and fails with `strict`", async () => {
  const cluster = await start({ size: 1 });
  const call = Reflect.get(MemberClient.prototype, "call");
  vi.spyOn(MemberClient.prototype, "call").mockImplementation(function (this: MemberClient, ask, options) {
    return ask.toString().includes("auth.")
      ? Promise.reject(new EndpointProblem("timed-out", "no response", { detail: "" }))
      : call.call(this, ask as never, options);
  });
  const { probeTls } = handshakes;
  vi.spyOn(handshakes, "probeTls").mockImplementation(async (...args) => ({
    ...(await probeTls(...args)),
    answer: "undecided",
  }));
  onTestFinished(() => void vi.restoreAllMocks());
  const checks = [
    "authentication",
    "auth-setting",
    "full-access",
    "gateway-access",
    "client-access",
    "peer-access",
  ];
  const options = {
    expectation: { ...cluster.expectation, auth: false },
    tls: cluster.tls,
    checks,
    callTimeoutMs: 20_000,
  };
  const report = await verify(options);
  expect(report.checks.filter(({ outcome }) => outcome === "warned").map(({ id }) => id)).toEqual(checks);
  expect(failedChecks(await verify({ ...options, strict: true }))).toEqual(checks);
});

test("full-access: fails --strict with more than 200 users, and its advice lists them", async () => {
  const cluster = await start({ size: 1 });
  const [endpoint] = parseEndpoints({ endpoints: cluster.endpoints });
  const client = new MemberClient(endpoint!, { tls: cluster.tls, callTimeoutMs: 20_000 });
  onTestFinished(() => client.close());
  for (let index = 0; index <= 200; index += 1)
    await client.call(({ auth }) => auth.userAdd({ name: `user-${index}`, options: { no_password: true } }));
  await cluster.etcdctl(["user", "grant-role", "user-7", "root"]);
  const args = ["verify", ...cluster.cliOptions, "--strict", "--checks", "full-access"];
  expect(await followAdvice(await CliProject.create(), args)).toMatch(/^user-7 .*(root|all keys)/m);
});

test("verify: its advice revokes and grants access in a cluster with auth: true", async () => {
  const project = await CliProject.create({ members: 1, auth: true });
  await project.succeeds("up");
  await project.succeeds("pki", "issue", "--client", "app");
  for (const name of ["app", "--it's me"]) {
    await project.succeeds("etcdctl", "user", "add", "--no-password", "--", name);
    await project.succeeds("etcdctl", "user", "grant-role", "--", name, "root");
  }
  const asApp = ["--cert", "pki/e2e.local/clients/app.crt", "--key", "pki/e2e.local/clients/app.key"];
  expect(await project.succeeds("verify", ...asApp)).not.toContain("revoke-role -- operator");
  const fullAccess = "verify --strict --checks full-access".split(" ");
  await followAdvice(project, fullAccess);
  await project.succeeds(...fullAccess);
  // The revoked users may have had watches.
  expect(await project.succeeds("verify", "--checks", "open-watches")).toContain("open watches may still");

  const writeRead = ["verify", ...asApp, "--checks", "write-read"];
  const { stdout } = await project.run(writeRead);
  const [, entry = ""] = /in clients,\s+write\s+`([^`]+)`/.exec(stdout) ?? expect.fail(stdout);
  appendFileSync(join(project.folder, "cluster.yaml"), `clients:\n  ${entry.replace(/\s+/g, " ")}\n`);
  await project.succeeds("up");
  await project.succeeds(...writeRead);
});

test("verify: its advice grants access to a user with a password, with --endpoints and TLS", async () => {
  const cluster = await start({ size: 1 });
  const users = [
    userCommands("root", { root: true, password: "secret" }),
    userCommands("app", { password: "own" }),
  ];
  for (const words of [...users.flat(), ["auth", "enable"]]) await cluster.etcdctl(words);
  const project = await CliProject.create();
  const args = ["verify", ...cluster.cliOptions, "--user", "app:own", "--checks", "write-read"];
  const { stdout } = await project.run(args);
  const [, command = ""] = /`etcdctl\s([^`]+)`/.exec(stdout) ?? expect.fail(stdout);
  await cluster.etcdctl([...command.replace("ROLE", "app").split(/\s+/), "--user", "root:secret"]);
  await project.succeeds(...args);
});
