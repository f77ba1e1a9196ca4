import { appendFileSync, copyFileSync, readFileSync, symlinkSync } from "node:fs";
import { join, resolve } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { parseDocument } from "yaml";
import { CliProject } from "../support/cli";
import { freePortRange } from "../support/free-ports";
import { stopAfterFailure } from "../support/stop-after-failure";

const STEP_MS = 400_000;

let project: CliProject;

/** Sets up a folder like a clone, with the shipped definition on free ports. */
beforeAll(async () => {
  project = await CliProject.createKept({ name: "demo" });
  for (const name of ["bin", "node_modules"]) symlinkSync(resolve(name), join(project.folder, name));
  for (const name of ["package.json", "cdktf.json"]) copyFileSync(name, join(project.folder, name));
  const definition = parseDocument(readFileSync("cluster.yaml", "utf8"));
  definition.set("local", { clientPort: project.firstPort, peerPort: project.firstPort + 1, portStep: 2 });
  definition.setIn(["etcd", "metricsPort"], await freePortRange(6));
  await project.write("cluster.yaml", definition.toString());
  await project.write("exports.sh", "");
});
afterAll(() => project.dispose(), STEP_MS);

/** Runs a block in a shell with the exports of the earlier blocks. A comment can name the expected exit code. */
async function follow(block: string): Promise<string> {
  // Slow disks delay commits.
  const env = { CI: "1", CHECKPOINT_DISABLE: "1", NO_COLOR: "1", ETCDCTL_COMMAND_TIMEOUT: "30s" };
  const { code, output } = await project.shell(`set -e\n. ./exports.sh\n${block}`, { env });
  expect(code, `${block}\n${output}`).toBe(Number(/# exits with (\d)/.exec(block)?.[1] ?? 0));
  appendFileSync(join(project.folder, "exports.sh"), block.match(/^export .*\n/gm)?.join("") ?? "");
  return output;
}

/** Lines of an output, without what differs in each run. */
const linesOf = (text: string): string[] =>
  text
    .replaceAll(/\b[0-9a-f]{12,16}\b|\d[\d.]*/g, "N")
    .replaceAll(/\b(leader|follower)\b/g, "ROLE")
    .replaceAll(/(healthy|from PATH): .*/g, "$1")
    .split("\n")
    .map((line) => line.trim().replaceAll(/ +/g, " "))
    .filter((line) => line !== "…");

describe("a fresh clone", { timeout: STEP_MS }, () => {
  stopAfterFailure();

  test("docs/tutorial.md: each command prints what the page shows", async () => {
    const page = readFileSync("docs/tutorial.md", "utf8");
    let output = "";
    for (const [, language, block = ""] of page.matchAll(/^```(sh|text)\n(.*?)^```$/gms)) {
      if (language === "sh") output = await follow(block);
      else expect(linesOf(output), output).toEqual(expect.arrayContaining(linesOf(block)));
    }
    const [file = ""] = /cdktf\.out\S+\.json/.exec(page) ?? [];
    const { resource } = JSON.parse(readFileSync(join(project.folder, file), "utf8")) as {
      resource: Record<string, object>;
    };
    const counts = page.match(/(?<=`)aws_\w+/g)?.map((type) => Object.keys(resource[type] ?? {}).length);
    expect(counts).toEqual([3, 3, 3]);
    expect(project.pids()).toEqual({});
  });

  test("README.md: the commands in the table work with the shipped definition", async () => {
    const lines = readFileSync("README.md", "utf8").match(/(?<=\| `)cdktf-etcd [^`]+/g) ?? [];
    expect(lines).toContain("cdktf-etcd monitoring");
    // Without a terminal, `restore` cannot ask.
    for (const line of ["npm run up", ...lines]) await follow(line.replace(/restore$/, "$& --yes"));
  });
});
