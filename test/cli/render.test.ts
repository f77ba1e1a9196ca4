import { existsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { beforeEach, describe, expect, test } from "vitest";
import { parse, stringify } from "yaml";
import { EXIT } from "../../lib/cli/exit-codes";
import { parseCluster } from "../../lib/cluster/define";
import { cli, inEmptyFolder } from "../support/in-process";
import { synthesize } from "../support/synthesized";

const DEFINITION = `name: rendered
target: aws
members: 3
etcd:
  release: "3.5.21"
  settings: { quotaBackendBytes: 2GiB }
aws: { region: eu-central-1 }
`;

let folder: string;
beforeEach(() => {
  folder = inEmptyFolder();
  writeFileSync("cluster.yaml", DEFINITION);
});

describe("render", () => {
  test("prints the same user data as the synthesized stack", async () => {
    const { userData } = await synthesize(parseCluster(DEFINITION));
    for (const [index, text] of userData.entries()) {
      const { code, stdout, stderr } = await cli("render", `etcd-${index}`);
      expect({ code, stderr }).toEqual({ code: EXIT.ok, stderr: "" });
      // Terraform's JSON syntax escapes "${" and "%{".
      expect(text.replaceAll("$${", "${").replaceAll("%%{", "%{")).toBe(stdout);
    }
    expect(userData).toHaveLength(3);
  });

  test("prints a file by its path or name", async () => {
    const { stdout } = await cli("render", "etcd-1", "--file", "/etc/etcd/etcd.env");
    expect(stdout).toContain("ETCD_NAME=etcd-1");
    expect(await cli("render", "etcd-1", "--file", "etcd.env")).toMatchObject({ stdout });
    const { stdout: userData } = await cli("render", "etcd-1");
    const files = (parse(userData) as { write_files: { path: string; content: string }[] }).write_files;
    expect(files.find(({ path }) => path === "/etc/etcd/etcd.env")?.content).toBe(stdout);
  });

  test("prints etcd.env of a local member, with absolute paths", async () => {
    writeFileSync("cluster.yaml", DEFINITION.replace("target: aws", "target: local"));
    const { stdout, stderr } = await cli("render", "etcd-2");
    expect(stderr).toBe("");
    expect(stdout).toContain(`ETCD_DATA_DIR=${folder}/.cdktf-etcd/rendered/members/etcd-2/data\n`);
    expect(stdout).toContain(`ETCD_KEY_FILE=${folder}/pki/rendered.local/members/etcd-2/server.key\n`);
    expect(stdout).toContain("https://127.0.0.1:2399");
  });

  test.each([
    ["aws", {}, "true"],
    ["local", {}, "false"],
    ["local", { initialCorruptCheck: true }, "true"],
  ])("target %s with settings %j: InitialCorruptCheck is %s", async (target, settings, check) => {
    const etcd = { release: "3.6.14", settings };
    writeFileSync(
      "cluster.yaml",
      stringify({ name: "check", target, etcd, aws: { region: "eu-central-1" } }),
    );
    const { stdout } = await cli("render", "etcd-0", "--file", "etcd.env");
    expect(stdout).toContain(`ETCD_FEATURE_GATES=InitialCorruptCheck=${check},CompactHashCheck=true\n`);
  });

  test("prints the release if none is pinned", async () => {
    writeFileSync("cluster.yaml", "name: open\ntarget: local\n");
    const { stderr } = await cli("render", "etcd-0");
    expect(stderr).toMatch(/^no release pinned, using etcd \d+\.\d+\.\d+\n$/);
  });

  test("does not run the program in local.etcdPath", async () => {
    const etcdPath = join(folder, "etcd");
    writeFileSync(etcdPath, `#!/bin/sh\ntouch ${folder}/was-run\n`, { mode: 0o755 });
    writeFileSync("cluster.yaml", stringify({ name: "open", target: "local", local: { etcdPath } }));
    expect(await cli("render", "etcd-0")).toMatchObject({ code: EXIT.ok });
    expect(existsSync("was-run")).toBe(false);
  });

  test("fails for an unknown member or file, and lists the known ones", async () => {
    expect(await cli("render", "etcd-3")).toEqual({
      code: EXIT.usage,
      stdout: "",
      stderr: 'error: member "etcd-3" not found; members are etcd-0, etcd-1, etcd-2\n',
    });
    const { code, stderr } = await cli("render", "etcd-0", "--file", "/etc/passwd");
    expect(code).toBe(EXIT.usage);
    expect(stderr).toMatch(/file "\/etc\/passwd" not found; files are .*\/etc\/etcd\/etcd\.env/);
  });
});
