/** The README and the tutorial, one after the other, pasted into zsh, and with the shipped definitions. */
import { createHash } from "node:crypto";
import { cpSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { dirname, join, resolve } from "node:path";
import { afterAll, beforeAll, describe, expect, test, vi } from "vitest";
import { parse, stringify } from "yaml";
import { hostArchitecture } from "../../lib/binaries/etcd-source";
import { CliProject } from "../support/cli";
import { labProblem } from "../support/lab/image/requirements";
import { NetworkNamespace } from "../support/network/network-namespace";
import { createTarball } from "../support/release-server";
import { stopAfterFailure } from "../support/stop-after-failure";
import { HANG_MS } from "../support/timeouts";

const README = readFileSync("README.md", "utf8");
const MIRROR = "http://127.0.0.1:8000";
/** A value with a zero byte, invalid UTF-8 and a final newline. */
const BINARY = Buffer.from("a\0\xff\n", "latin1");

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

/** Serves etcd's tarball in the network namespace, and returns the settings that select it. */
async function startMirror(): Promise<Record<string, unknown>> {
  const tarball = await createTarball(project.etcd);
  await project.write("etcd.tar.gz", tarball);
  const script = `http.createServer((_, response) => response.end(fs.readFileSync("etcd.tar.gz")))
    .listen(${new URL(MIRROR).port}, "127.0.0.1", () => console.log("listening"))`;
  const server = project.startProgram(namespace.command([process.execPath, "-e", script], project.folder));
  await vi.waitUntil(() => server.output().includes("listening"), HANG_MS);
  const sha256 = { [hostArchitecture()!]: createHash("sha256").update(tarball).digest("hex") };
  return { release: project.etcd.release, sha256, downloadBaseUrl: MIRROR };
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
    await follow("cd -; cdktf-etcd up; cdktf-etcd etcdctl put /config/colour blue");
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

  describe("docs/backups.md: get back only some keys", () => {
    const [, page = ""] = readFileSync("docs/backups.md", "utf8").split(
      /^## (?:Get back .*|Restore a file)$/m,
    );
    const restore = (): string => unattended(blocksWith("backup get", page)).replace(/ --at \S+/, "");
    const copy = (key: string): Promise<string> =>
      follow(blocksWith("KEY=", page).replace("/config/colour", key));
    const listFiles = "ls . pki .cdktf-etcd .cdktf-etcd/demo.backups";
    let files: string;

    test("restore: gets the real cluster's etcd from its mirror, even with authentication", async () => {
      const etcd = await startMirror();
      const realFile = join(project.folder, "etcd-tutorial", "cluster.yaml");
      const real = parse(readFileSync(realFile, "utf8")) as { etcd?: object };
      writeFileSync(realFile, stringify({ ...real, etcd: { ...real.etcd, ...etcd } }));
      await project.write("binary", BINARY);
      await follow(`cdktf-etcd etcdctl put /config/binary <../binary; cdktf-etcd etcdctl put /config/empty ""
        cdktf-etcd backup take`);
      files = await follow(listFiles);

      const [definition = ""] = /(?<=```yaml\n)[^`]*/.exec(page) ?? [];
      const copied = (page.match(/(?<=`etcd\.)\w+/g) ?? []).map((key) => [key, etcd[key]] as const);
      await project.write(
        "etcd-tutorial/old.yaml",
        definition + stringify({ etcd: Object.fromEntries(copied) }),
      );
      const withoutEtcd = `path=(\${path:#${dirname(project.etcd.etcd)}})`;
      expect(await follow(`${withoutEtcd}\n${restore()}`)).toContain(MIRROR);
      expect(await follow(blocksWith("--prefix", page))).toContain("/config/colour\nblue\n");
    });

    test("copy: keeps every byte of a value, and writes nothing if the backup lacks the key", async () => {
      await follow("for name in binary empty new; do cdktf-etcd etcdctl put /config/$name changed; done");
      await follow("cdktf-etcd etcdctl del /config/colour");
      for (const name of ["binary", "colour", "empty"]) await copy(`/config/${name}`);
      expect(await copy("/config/new")).toContain("/config/new is not in the backup");

      const { kvs } = JSON.parse(await follow("cdktf-etcd etcdctl get /config/ --prefix -w json")) as {
        kvs: { value?: string }[];
      };
      expect(kvs.map(({ value = "" }) => Buffer.from(value, "base64"))).toEqual(
        [BINARY, "blue", "", "changed"].map((value) => Buffer.from(value)),
      );
    });

    test("second paste: does not restore the earlier download", async () => {
      const tooEarly = unattended(blocksWith("backup get", page)).replace(
        /(?<=--at )\S+/,
        "2001-01-01T00:00:00Z",
      );
      // Unlike the shell of this test, the user's shell continues after an error.
      const output = await follow(`set +e\n${tooEarly}`);
      expect(output).toContain("no backup");
      expect(output).not.toContain("old-data");
    });

    test("cleanup: leaves no file, and a healthy cluster", async () => {
      await follow(blocksWith("down", page));
      expect(await follow(listFiles)).toBe(files);
      await follow("cdktf-etcd verify && cdktf-etcd down");
    });
  });
});
