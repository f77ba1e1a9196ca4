/** The README and the tutorial, one after the other, pasted into zsh, and with the shipped definitions. */
import { cpSync, readFileSync, symlinkSync } from "node:fs";
import { join, resolve } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { CliProject } from "../support/cli";
import { labProblem } from "../support/lab/image/requirements";
import { NetworkNamespace } from "../support/network/network-namespace";
import { stopAfterFailure } from "../support/stop-after-failure";
import { HANG_MS } from "../support/timeouts";

const README = readFileSync("README.md", "utf8");

let project: CliProject;
/** The definitions have the default ports, which may be in use on this machine. */
let namespace: NetworkNamespace;

const inClone = (file: string): string => join(project.folder, "clone", file);

/** The shell blocks that contain these words, joined. */
const blocksWith = (words: string, page: string): string =>
  (page.match(/(?<=```sh\n)[^`]*/g) ?? []).filter((block) => block.includes(words)).join("");

/** Pastes a block, with the folder and the PATH that the last one has left. */
async function follow(block: string, expectedCode = 0): Promise<string> {
  const script = `. "$SESSION"
    ${block}
    printf 'cd %q; cd %q; PATH=%q' "$OLDPWD" "$PWD" "$PATH" >"$SESSION"`;
  const env = {
    SESSION: join(project.folder, "session.sh"),
    CI: "1",
    CHECKPOINT_DISABLE: "1",
    NO_COLOR: "1",
    // Slow disks delay commits.
    ETCDCTL_COMMAND_TIMEOUT: "30s",
  };

  const command = namespace.command([resolve("test/support/paste-into-zsh"), script], project.folder);
  const { code, output } = await project.startProgram(command, { env }).result;
  expect(code, `${block}\n${output}`).toBe(expectedCode);
  return output;
}

/** Without a terminal, `restore` cannot ask. */
const unattended = (block: string): string => block.replace("cdktf-etcd restore", "$& --yes");

/** Lines of an output, without what differs in each run. */
const linesOf = (text: string): string[] =>
  text
    .replaceAll(/\b[0-9a-f]{12,16}\b|\d[\d.]*/g, "N")
    .replaceAll(/\b(leader|follower)\b/g, "ROLE")
    .replaceAll(/(healthy|from PATH): .*/g, "$1")
    .split("\n")
    .map((line) => line.trim().replaceAll(/ +/g, " "))
    .filter((line) => line !== "…");

describe.skipIf(labProblem() !== undefined)("a fresh clone", { timeout: HANG_MS }, () => {
  stopAfterFailure();

  beforeAll(async () => {
    project = await CliProject.createKept();
    namespace = await NetworkNamespace.create();
    for (const name of ["package.json", "cdktf.json", "cluster.yaml", "examples/local.yaml"]) {
      cpSync(name, inClone(name));
    }
    for (const name of ["bin", "node_modules"]) symlinkSync(resolve(name), inClone(name));
    await project.write("session.sh", "cd clone");
  }, HANG_MS);
  afterAll(async () => {
    await project?.dispose();
    await namespace?.remove();
  }, HANG_MS);

  test("README.md: writes a key to the local cluster, and keeps it when the members stop", async () => {
    await follow("npm run local");
    expect(await follow(blocksWith("/app/colour", README))).toContain("stopped, data kept");

    // The tutorial must also work if this cluster is running.
    await follow("npm run local");
    expect(await follow("cdktf-etcd etcdctl --cluster examples/local.yaml get /app/colour")).toContain(
      "green",
    );
  });

  test("docs/tutorial.md: each command prints what the page shows", async () => {
    const page = readFileSync("docs/tutorial.md", "utf8");
    let output = "";
    for (const [, language, block = ""] of page.matchAll(/^```(sh|text)\n(.*?)^```$/gms)) {
      if (language === "sh") output = await follow(block, block.startsWith("kill ") ? 1 : 0);
      else expect(linesOf(output), output).toEqual(expect.arrayContaining(linesOf(block)));
    }
    const [file = ""] = /cdktf\.out\S+\.json/.exec(page) ?? [];
    const { resource } = JSON.parse(readFileSync(inClone(file), "utf8")) as {
      resource: Record<string, object>;
    };
    const counts = page.match(/(?<=`)aws_\w+/g)?.map((type) => Object.keys(resource[type] ?? {}).length);
    expect(counts).toEqual([3, 3, 3]);
    expect(await follow("ss --listening --tcp --no-header")).toBe("");
  });

  test("docs/aws.md: each search of the review finds one place in the Terraform", () => {
    const terraform = readFileSync(inClone("cdktf.out/stacks/shop-aws/cdk.tf.json"), "utf8");
    const searches = readFileSync("docs/aws.md", "utf8").match(/(?<=^\d\. `)"[^`]+/gm) ?? [];
    const count = (text: string): number => terraform.split(text).length - 1;

    expect(searches.map(count)).toEqual([1, 1, 1, 1, 1]);
    expect(count('"local-exec"')).toBe(2);
    expect(count("0.0.0.0/0")).toBe(0);
  });

  test("README.md: the commands in the table work in the tutorial's folder", async () => {
    const lines = README.match(/(?<=\| `)cdktf-etcd [^`]+/g) ?? [];
    expect(lines).toContain("cdktf-etcd monitoring");
    await follow("cd -; cdktf-etcd up; cdktf-etcd etcdctl put /a/colour blue");
    for (const line of lines) await follow(unattended(line).replace("NAME", "app"));
  });

  test("docs/recovery.md: the steps for a lost quorum keep the last member's data, with auth: true", async () => {
    const page = readFileSync("docs/recovery.md", "utf8");
    await follow("cdktf-etcd etcdctl put /app/latest kept; cdktf-etcd verify");
    expect(await follow("cdktf-etcd etcdctl auth status")).toContain("Authentication Status: true");
    for (const name of ["etcd-1", "etcd-2"]) {
      const folder = `./.cdktf-etcd/demo/members/${name}`;
      await follow(`kill -9 "$(node -p 'require("${folder}/process.json").pid')"; rm -r ${folder}/data`);
    }

    const backup = /no-quorum_\S+/;
    const [name = ""] = backup.exec(await follow(blocksWith("--without-quorum", page))) ?? [];
    await follow(unattended(blocksWith("--from no-quorum", page)).replace(backup, name));
    expect(await follow("cdktf-etcd etcdctl get /app/latest"), "lost write").toContain("kept");
  });

  test("docs/backups.md: gets back some keys", async () => {
    const page = readFileSync("docs/backups.md", "utf8");
    await follow(`cdktf-etcd etcdctl put /shop/cart full; cdktf-etcd etcdctl put /shop/colour green
      cdktf-etcd backup take
      cdktf-etcd etcdctl del /shop/cart; cdktf-etcd etcdctl put /shop/colour red`);

    await follow(blocksWith("restore --prefix", page).replaceAll(/--at \S+/g, "--yes"));
    const values = await follow("cdktf-etcd etcdctl get /shop/ --prefix --print-value-only");
    expect(values).toContain("full\ngreen\n");
    await follow("cdktf-etcd down");
  });
});
