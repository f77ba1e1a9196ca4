import { readFileSync, symlinkSync } from "node:fs";
import { join, resolve } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { EXIT } from "../../lib/cli/exit-codes";
import { CliProject, STACK } from "../support/cli";
import { slowLink } from "../support/network/slow-link";
import { HANG_MS, WAIT } from "../support/timeouts";

const page = readFileSync("docs/applications.md", "utf8");
/** The shell commands of the page, block by block. */
const blocks = [...page.matchAll(/^```sh\n(.*?)^```$/gms)].map(([, lines = ""]) =>
  lines.replaceAll(/^cdktf-etcd /gm, "$CLI "),
);

/** The other commands need authentication, but the page enables it by hand only at its end. */
const enablesAuth = (block: string): boolean => block.includes("auth enable");
const steps = [...blocks.filter(enablesAuth), ...blocks.filter((block) => !enablesAuth(block))];

/** Checks that the page's TypeScript client gets an event after its connection has gone silent. */
async function expectWatchToResume(project: CliProject): Promise<void> {
  const link = await slowLink(project.endpoints()[0]!, { roundTripMs: 0, bytesPerSecond: Infinity });
  onTestFinished(() => link.stop());
  const connection = JSON.parse(readFileSync(join(project.folder, "etcd.json"), "utf8")) as object;
  await project.write("etcd.json", JSON.stringify({ ...connection, endpoints: [link.endpoint] }));
  symlinkSync(resolve("node_modules"), join(project.folder, "node_modules"));

  const program = `${/```ts\n(.*?)```/s.exec(page)![1]}
    const watcher = await etcd.watch().key("/my-app/event").create();
    watcher.on("put", ({ value }) => console.log(String(value)));
    console.log("watching");`;
  const client = project.startProgram([process.execPath, "--input-type=module", "--eval", program]);
  await expect.poll(() => client.output(), WAIT).toContain("watching\n");

  link.silence();
  await project.succeeds("etcdctl", "put", "/my-app/event", "resumed");
  await expect.poll(() => client.output(), WAIT).toContain("resumed\n");
}

test(
  "docs/applications.md: an application can access only its own keys, and keeps its watch if a connection goes silent",
  async () => {
    const project = await CliProject.create({ name: "demo", members: 1, auth: "keep" });
    // Slow disks delay commits.
    vi.stubEnv("ETCDCTL_COMMAND_TIMEOUT", "30s");
    const up = await project.run(["up"]);
    expect(up.code, up.output).toBe(EXIT.ok);

    // Before authentication is enabled, an application can give itself full access.
    const early = await project.run(["pki", "issue", "--client", "early"]);
    expect(early.stderr).toMatch(
      /^warning: authentication is not enabled: .*\n.*set auth: true.*\n {4}cdktf-etcd up$/m,
    );
    const asEarly = ["etcdctl", "--client", "early", "user"];
    await project.run([...asEarly, "add", "early", "--no-password"]);
    await project.run([...asEarly, "grant-role", "early", "root"]);

    expect(blocks.length).toBeGreaterThan(3);
    const outputs: string[] = [];
    const removal = steps.find((block) => block.includes("user delete my-app"));
    for (const block of steps.filter((one) => one !== removal)) {
      const { code, output } = await project.shell(`set -e\n${block}`);
      expect(code, `${block}\n${output}`).toBe(EXIT.ok);
      expect(output).not.toMatch(STACK);
      outputs.push(output);
    }
    const output = outputs.join("");
    expect(output).not.toContain("warning:");
    // APISIX starts with this request: https://github.com/apache/apisix/issues/4143
    const password = readFileSync(
      join(project.folder, "pki/demo.local/clients/apisix.password"),
      "utf8",
    ).trim();
    const apisix = await project.run(
      `etcdctl --client apisix --user apisix:${password} get --prefix /apisix`.split(" "),
    );
    expect(apisix.code, apisix.output).toBe(EXIT.ok);
    expect(output).toContain("my-app  my-app  read and write  /my-app/*");
    expect(output).toContain("users with full access: early, operator and root\n");
    expect(output).toContain("/my-app/hello\nworld\n");
    expect(output).toContain("my-app  my-app  read    /my-app/*");

    // The page has revoked the permission to write.
    const denied = await project.run(["etcdctl", "--client", "my-app", "put", "/my-app/hello", "me"]);
    expect(denied.output).toContain("permission denied");
    const read = ["etcdctl", "--client", "my-app", "get", "/my-app/hello", "--print-value-only"];
    const another = { ETCDCTL_USER: "other:user", ETCDCTL_PASSWORD: "else" };
    expect(await project.run(read, { env: another })).toMatchObject({ code: EXIT.ok, stdout: "world\n" });
    const verify = await project.run(["verify"]);
    expect(verify.code, verify.output).toBe(EXIT.ok);
    expect(verify.output).toContain("besides root and operator: early\n");

    // The same happens if authentication is enabled before the operator has a user.
    await project.run(["etcdctl", "user", "delete", "operator"]);
    for (const command of [["grant"], ["etcdctl", "get", "/app/colour"]]) {
      const { stderr } = await project.run(command);
      expect(stderr).toContain("permission denied for user operator, which needs the role root\n");
      const remedy = stderr.match(/^ +cdktf-etcd .*/gm) ?? [];
      expect(remedy).toHaveLength(3);
      if (command[0] === "grant") continue;
      const granted = await project.shell(
        `set -e\n${remedy.join("\n").replaceAll(/^ *cdktf-etcd /gm, "$CLI ")}`,
      );
      expect(granted.code, granted.output).toBe(EXIT.ok);
    }
    expect(await project.run(["grant"])).toMatchObject({ code: EXIT.ok });

    await expectWatchToResume(project);

    const removed = await project.shell(`set -e\n${removal}`);
    expect(removed.code, removed.output).toBe(EXIT.ok);
    expect(removed.output).toContain("to end open watches");
    expect((await project.run(read)).output).toContain("permission denied");
  },
  HANG_MS,
);
