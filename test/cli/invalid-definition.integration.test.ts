import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { CliProject } from "../support/cli";

const WARNING = /^warning: cluster.yaml is invalid; using the deployed cluster .*\n {2}\S/gm;

test("status, verify, backup, etcdctl and down: use a running local cluster, with one warning", async () => {
  const project = await CliProject.create({ members: 1 });
  const up = await project.run(["up"]);
  expect(up.code, up.output).toBe(0);
  const valid = readFileSync(join(project.folder, "cluster.yaml"), "utf8");
  await project.write(
    "cluster.yaml",
    `${valid.replace("members: 1", "members: 8")}etcd: { release: 3, a: 1 }\n`,
  );
  const run = async (line: string): Promise<string> => {
    const { code, stdout, stderr, output } = await project.run(line.split(" "));
    expect(code, output).toBe(0);
    expect(stderr.match(WARNING), line).toHaveLength(1);
    return stdout;
  };
  expect(JSON.parse(await run("status -o json --call-timeout 60s"))).toMatchObject({ endpoints: [{}] });
  await run("etcdctl --command-timeout 60s put a b");
  await run("backup take --call-timeout 60s");
  expect(JSON.parse(await run("verify -o json --wait 60s"))).toMatchObject({ verdict: "healthy" });
  for (const line of ["up", "restore --yes", "roll --all"])
    expect((await project.run(line.split(" "))).output).toContain("3 errors in the definition");
  await run("down");
  expect(project.running()).toEqual({});
  expect(existsSync(project.memberFolder("etcd-0").dataDir), "lost write").toBe(true);
}, 300_000);
