/** Two clusters run in one folder. Each command must act on the selected one, and send nothing to the other. */
import { readdirSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { stringify } from "yaml";
import { EXIT } from "../../../lib/cli/exit-codes";
import { program } from "../../../lib/cli/program";
import { CliProject, type RunOptions } from "../../support/cli";
import { stopAfterFailure } from "../../support/stop-after-failure";
import { HANG_MS } from "../../support/timeouts";

/** These prefer ETCDCTL_ENDPOINTS to a definition that is not selected. */
const CLIENT_COMMANDS = [
  "status",
  "verify",
  "defrag",
  "etcdctl del /app/ --prefix",
  "grant",
  "services register web --endpoint 127.0.0.1:80 -- true",
];

/** Commands that always use a definition, in an order that works, and a part of their output. */
const OTHER_COMMANDS = [
  ["up", "cluster mine on this machine is healthy"],
  ["render etcd-0", ".cdktf-etcd/mine/"],
  ["logs --since 1h", ".cdktf-etcd/mine/"],
  ["monitoring", "mine.rules.yml"],
  ["connect", "pki/mine.local/"],
  ["pki init", "pki/mine.local/"],
  ["pki issue --client app", "authentication is not enabled"],
  ["pki issue --client gateway --no-common-name", "pki/mine.local/"],
  ["pki list", "mine on this machine"],
  ["pki renew --all", "pki/mine.local/"],
  ["pki rotate-ca --yes", "cluster mine on this machine is healthy"],
  ["roll --all", "cluster mine on this machine is healthy"],
  ["backup take", "mine.backups"],
  ["backup list", ".db.gz"],
  ["backup get", ".db.gz"],
  ["backup drill", "drill passed"],
  ["restore --yes --at 2999-01-01T00:00Z", "cluster mine on this machine is healthy"],
  ["down", ".cdktf-etcd/mine/"],
] as const;

let project: CliProject;
/** The other cluster has no TLS, so any command could change it. */
let otherUrl: string;

function definition(name: string, firstPort: number, more: object = {}): string {
  const local = { clientPort: firstPort, peerPort: firstPort + 1 };
  return stringify({
    name,
    target: "local",
    members: 1,
    local,
    etcd: { metricsPort: firstPort + 2 },
    ...more,
  });
}
/** Without authentication, `pki issue` shows which cluster it has asked. */
const mine = (): string => definition("mine", project.firstPort, { auth: false });
const other = (): string => definition("other", project.firstPort + 4, { tls: false });

beforeAll(async () => {
  project = await CliProject.createKept({ name: "mine" });
  otherUrl = `http://127.0.0.1:${project.firstPort + 4}`;
  await project.write("mine.yaml", mine());
  await project.write("other.yaml", other());
  await project.succeeds("up", "--cluster", "other.yaml");

  // The other cluster also poses as one with the same name on AWS.
  const outputs = readFileSync(join(project.folder, ".cdktf-etcd/other/outputs.json"), "utf8");
  const value = { ...(JSON.parse(outputs) as object), name: "mine", target: "aws" };
  await project.write("terraform.mine-aws.tfstate", JSON.stringify({ outputs: { etcd_cluster: { value } } }));
  await project.write("outputs.json", JSON.stringify({ etcd_cluster: { value } }));
});
afterAll(() => project.dispose());

/** Changes if the other cluster gets a request or restarts, or if one of our files for it is written. */
async function traceOfOther(): Promise<string[]> {
  const metrics = await (await fetch(`${otherUrl}/metrics`)).text();
  const counters = metrics.match(/^grpc_server_started_total.* [1-9].*$/gm) ?? [];
  const folder = join(project.folder, ".cdktf-etcd");
  const files = readdirSync(folder, { recursive: true, encoding: "utf8" })
    .filter((file) => file.startsWith("other") && !/\/data|\.log$/.test(file))
    .map((file) => `${file} ${statSync(join(folder, file)).mtimeMs}`);
  return [...counters, ...files];
}

async function runSparingOther(line: string, env: RunOptions["env"] = {}, exitCode: number = EXIT.ok) {
  const before = await traceOfOther();
  const { code, output } = await project.run(line.split(" "), { env });
  expect(code, `${line}\n${output}`).toBe(exitCode);
  expect(await traceOfOther(), line).toEqual(before);
  return output;
}

const withOption = (line: string): string =>
  line.replace(/^(pki |backup |services )?\S+/, "$& --cluster mine.yaml");

test("two clusters: the lists have every command", async () => {
  const { commands } = await program([], () => Promise.resolve());
  const lines = [...CLIENT_COMMANDS, ...OTHER_COMMANDS.map(([line]) => line), "init", "maintain"];
  expect(new Set(lines.map((line) => line.split(" ")[0]))).toEqual(
    new Set(commands.map((one) => one.name())),
  );
});

describe("two clusters in one folder", { timeout: HANG_MS }, () => {
  stopAfterFailure();

  test("client commands: use the selected definition, whatever ETCDCTL_ENDPOINTS says", async () => {
    await project.write("cluster.yaml", other());
    const env = { ETCDCTL_ENDPOINTS: otherUrl, CDKTF_ETCD_CLUSTER: "mine.yaml" };
    await runSparingOther("up", env);

    for (const line of [...CLIENT_COMMANDS, "maintain"]) {
      await runSparingOther(line, env);
      await runSparingOther(withOption(line), { ...env, CDKTF_ETCD_CLUSTER: "other.yaml" });
    }
  });

  test("status: uses ETCDCTL_ENDPOINTS if no definition is selected", async () => {
    await project.write("cluster.yaml", mine());
    const before = await traceOfOther();
    await project.run(["status"], { env: { ETCDCTL_ENDPOINTS: otherUrl } });
    expect(await traceOfOther()).not.toEqual(before);
  });

  test("up: prints a verify command that ignores ETCDCTL_ENDPOINTS, as maintain does", async () => {
    const env = { ETCDCTL_ENDPOINTS: otherUrl };
    const [, verify = ""] = /cdktf-etcd (verify.*)\n.* down\n$/.exec(await runSparingOther("up", env)) ?? [];
    for (const line of [verify, "maintain"]) {
      expect(await runSparingOther(line, env)).toContain("cluster mine on this machine is healthy");
    }
  });

  test("verify --outputs-file: ignores a definition with the same name on a different target", async () => {
    await project.write("auth.yaml", `${mine()}auth: true\naws: { region: eu-central-1 }\n`);
    const output = await project.succeeds(
      "verify",
      "--outputs-file",
      "outputs.json",
      "--cluster",
      "auth.yaml",
    );
    expect(output).toContain("cluster mine on AWS is healthy");
  });

  test("down: after an edit of the name, names the cluster that still runs", async () => {
    await project.write("renamed.yaml", definition("renamed", project.firstPort));
    expect(await runSparingOther("down --cluster renamed.yaml")).toMatch(
      /renamed on this machine is not deployed.*\n.*mine on this machine.*--cluster FILE.*\n.*undo the edit/,
    );
    expect(Object.keys(project.running())).toEqual(["etcd-0"]);
  });

  test.each([
    ["--cluster", other, withOption],
    ["cluster.yaml", mine, (line: string) => line],
  ])("other commands: use the cluster of %s, and never ETCDCTL_ENDPOINTS", async (_, file, select) => {
    await project.write("cluster.yaml", file());
    for (const [line, text] of OTHER_COMMANDS) {
      expect(await runSparingOther(select(line), { ETCDCTL_ENDPOINTS: otherUrl }), line).toContain(text);
    }
  });

  test("after down: no command falls back to the cluster with the same name on AWS", async () => {
    for (const line of [...CLIENT_COMMANDS, "connect", "maintain", "backup take"]) {
      expect(await runSparingOther(line, {}, EXIT.external)).toMatch(
        /mine on this machine is not deployed.*\n.*: mine on AWS and other on this machine; --cluster FILE/,
      );
    }
  });

  test("verify: does not fall back to the local cluster with the same name", async () => {
    await project.write("aws.yaml", "name: other\ntarget: aws\naws: { region: eu-central-1 }\n");
    expect(await runSparingOther("verify --cluster aws.yaml", {}, EXIT.external)).toMatch(
      /other on AWS is not deployed[^]*`cdktf-etcd up --cluster aws.yaml`, which creates billed resources/,
    );
  });
});

test("without TLS: no command reaches a cluster that has taken the ports of a dead one", async () => {
  const dead = await CliProject.create({ members: 1, tls: false });
  await dead.succeeds("up");
  await dead.signal("etcd-0", "SIGKILL");
  await dead.write("new.yaml", definition("new", dead.firstPort, { tls: false }));
  await dead.succeeds("up", "--cluster", "new.yaml");

  for (const line of ["verify", "backup take", "etcdctl del /app/ --prefix"]) {
    const { code, stderr } = await dead.run(line.split(" "));
    expect(code, line).toBe(EXIT.external);
    expect(stderr).toMatch(/different program uses its port.*\n.*stop that .*, then run `cdktf-etcd up`/);
  }

  await dead.succeeds("down", "--cluster", "new.yaml");
  await dead.succeeds("up");
});
