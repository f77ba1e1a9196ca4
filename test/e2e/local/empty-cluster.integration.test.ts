/** `up` creates no empty cluster where the user expects data. Each test continues where the previous one ended. */
import { existsSync, readdirSync, realpathSync, renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { CliProject } from "../../support/cli";
import { stopAfterFailure } from "../../support/stop-after-failure";
import { succeeds } from "../../support/succeeds";
import { SLOW_MS } from "../../support/timeouts";
import { expectKept, putKept } from "./support/kept-key";

let project: CliProject;
beforeAll(async () => {
  project = await CliProject.createKept({ members: 1 });
}, SLOW_MS);
afterAll(() => project.dispose(), SLOW_MS);

const at = (path: string): string => join(project.folder, path);
const takeBackup = async (): Promise<string> =>
  /saved (\S+)/.exec(await project.succeeds("backup", "take"))![1]!;

async function refusal(line: string, exitCode = 4): Promise<string> {
  const { code, output } = await project.shell(line);
  expect(code, output).toBe(exitCode);
  return output;
}

describe("a local cluster without data", { timeout: SLOW_MS }, () => {
  stopAfterFailure();

  test("up: is not held up by backups without keys", async () => {
    await project.succeeds("up");
    expect(await takeBackup()).toContain("_k0_");
    await project.succeeds("down", "--delete-data");
    await project.succeeds("up");
  });

  test.each([
    ["a parent folder", "mkdir -p sub/sub; cp cluster.yaml sub/sub; cd sub/sub; $CLI up", "sub/sub"],
    [
      "a folder above the definition",
      'file=$PWD/sub/sub/cluster.yaml; cd "$OTHER"; $CLI up --cluster "$file"',
      undefined,
    ],
  ])("up: names %s that has the data, and creates no CAs", async (_where, line, subfolder) => {
    const other = await CliProject.create();
    await project.succeeds("down");
    const output = await refusal(`OTHER='${other.folder}'; ${line}`, 2);
    expect(output).toContain(`has no data in this folder, but in ${realpathSync(project.folder)}\n`);
    expect(existsSync(join(subfolder === undefined ? other.folder : at(subfolder), "pki"))).toBe(false);
  });

  test("up: creates a separate cluster in a subfolder after a change of its name", async () => {
    const line =
      "cd sub/sub; sed 's/^name: .*/name: other/' ../../cluster.yaml >cluster.yaml; $CLI up && $CLI down";
    expect(await succeeds(project.shell(line))).toContain("cluster other on this machine is healthy");
  });

  test("up: refuses other ports, too, while a member still runs with deleted files", async () => {
    await project.succeeds("up");
    await putKept(project);
    await takeBackup();
    rmSync(project.stateDir, { recursive: true });
    await project.define({
      members: 1,
      local: { clientPort: project.firstPort + 2, peerPort: project.firstPort + 3 },
    });
    expect(await refusal("$CLI up")).toContain("this cluster has backups");
    await project.succeeds("down");
  });

  test("up and verify: print the command that restores the latest backup with keys", async () => {
    // An empty cluster has taken a later backup.
    const backups = at(".cdktf-etcd/e2e.backups");
    const empty = readdirSync(backups).find((name) => name.includes("_k0_"))!;
    const later = empty.replace(
      /^\w{16}/,
      new Date(Date.now() + 1000).toISOString().replace(/[-:]|\.\d+/g, ""),
    );
    renameSync(join(backups, empty), join(backups, later));
    rmSync(at("pki"), { recursive: true });

    const commands = new Set<string>();
    for (const words of ["up --yes", "up --dry-run", "roll --all --yes", "verify"]) {
      const output = await refusal(`$CLI ${words}`);
      expect(output).toContain("no member has data, but this cluster has backups");
      commands.add(/`cdktf-etcd (restore [^`]+)`/.exec(output)![1]!);
    }
    expect(existsSync(at("pki")), "new CAs").toBe(false);
    expect(commands.size).toBe(1);

    await succeeds(project.shell(`$CLI ${[...commands].join()} --yes`));
    await expectKept(project, "etcd-0");
  });

  test("verify: prints the restore command if only the members' folder is deleted", async () => {
    await project.signal("etcd-0", "SIGKILL");
    rmSync(join(project.stateDir, "members"), { recursive: true });
    expect(await refusal("$CLI verify", 1)).toMatch(/restore\s+--from\s+\S+_k[1-9]/);
    await project.succeeds("down");
    expect(await refusal("$CLI verify")).toMatch(/restore --from \S+_k[1-9]/);
  });

  test("up: names a parent folder that has only the backups", async () => {
    await project.succeeds("down", "--delete-data");
    expect(await refusal("cd sub; $CLI up --cluster ../cluster.yaml", 2)).toContain(
      "has no data in this folder",
    );
  });

  test("up: starts empty after either printed step, which keeps the backups", async () => {
    const [, folder = ""] = /rename the folder (\S+), or change name/.exec(await refusal("$CLI up")) ?? [];
    const before = readdirSync(at(folder));

    const renamed =
      "sed 's/^name: .*/name: second/' cluster.yaml >second.yaml; export CDKTF_ETCD_CLUSTER=second.yaml";
    await succeeds(project.shell(`${renamed}; $CLI up && $CLI down`));
    renameSync(at(folder), at("old-backups"));
    await project.succeeds("up");
    expect((await project.etcdctl(["get", "/kept"])).stdout).toBe("");
    expect(readdirSync(at("old-backups"))).toEqual(before);
  });
});
