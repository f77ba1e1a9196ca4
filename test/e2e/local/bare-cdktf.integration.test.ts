/** Deploys with `cdktf` instead of our own commands. */
import { relative } from "node:path";
import { afterAll, beforeAll, describe, expect, test, vi } from "vitest";
import { isRunning } from "../../../lib/targets/local/process/record";
import { APP, CDKTF, CliProject } from "../../support/cli";
import { stopAfterFailure } from "../../support/stop-after-failure";
import { SLOW_MS } from "../../support/timeouts";

const MEMBERS = ["etcd-0", "etcd-1", "etcd-2"];
const TERRAFORM = "terraform -chdir=cdktf.out/stacks/bare-local";

let project: CliProject;
beforeAll(async () => {
  project = await CliProject.createKept({ name: "bare" });
  const app = ["node", ...APP.map((path) => relative(project.folder, path))].join(" ");
  const manifest = { language: "typescript", app, projectId: "bare", sendCrashReports: "false" };
  await project.write("cdktf.json", JSON.stringify(manifest));
});
afterAll(() => project.dispose(), SLOW_MS);

describe("cdktf", { timeout: SLOW_MS }, () => {
  stopAfterFailure();

  test("synth: reports all errors in the definition", async () => {
    await project.write("wrong.yaml", "name: Bare_\ntarget: local\nmembers: 8\nlocals: {}\n");
    const { code, output } = await project.cdktf(["synth"], { env: { CDKTF_ETCD_CLUSTER: "wrong.yaml" } });
    expect(code).not.toBe(0);
    expect(output).toMatch(/wrong\.yaml:1:7 name: /);
    expect(output).toMatch(/wrong\.yaml:3:10 members: /);
    expect(output).toMatch(/wrong\.yaml:4:1 locals: unknown key\n +did you mean "local"\?/);
    expect(project.created().filter((name) => name !== "cdktf.json" && name !== "cdktf.out")).toEqual([]);
    expect(project.stacks()).toEqual([]);
  });

  test("deploy: the cluster keeps running after the terminal was closed", async () => {
    // script(1) is the terminal. When it is killed, the kernel sends SIGHUP to its processes.
    const line = "echo shell $$; $CDKTF deploy --auto-approve; echo deployed with $?; sleep 600";
    const env = {
      CDKTF: [process.execPath, CDKTF].join(" "),
      CI: "1",
      SHELL: "/bin/sh",
    };
    const terminal = project.startProgram(
      ["script", "--quiet", "--flush", "--return", "--command", line, "/dev/null"],
      { env },
    );
    await vi.waitUntil(() => /deployed with \d/.test(terminal.output()), {
      timeout: SLOW_MS,
      interval: 100,
    });
    expect(terminal.output()).toContain("deployed with 0");
    expect(terminal.output()).toContain("created 12 certificates in pki/bare.local");
    expect(terminal.output()).toContain("enabled authentication");
    expect(terminal.output()).toContain("cluster bare on this machine is healthy");

    const shell = Number(/shell (\d+)/.exec(terminal.output())?.[1]);
    terminal.child.kill("SIGKILL");
    await vi.waitUntil(() => !isAlive(shell), { timeout: 10_000 });
    expect(Object.keys(project.running())).toEqual(MEMBERS);
    expect((await project.run(["verify"])).code).toBe(0);
  });

  test("output etcd_verify: checks this cluster, whatever the variables select", async () => {
    const { stdout } = await project.shell(`${TERRAFORM} output -raw etcd_verify`);
    const env = { ETCDCTL_ENDPOINTS: "127.0.0.1:1", CDKTF_ETCD_CLUSTER: "wrong.yaml" };
    const { output } = await project.shell(stdout.replace("cdktf-etcd", "$CLI"), { env });
    expect(output).toContain("cluster bare on this machine is healthy");
  });

  test.each([
    ["bare on AWS", "name: bare\ntarget: aws\naws: { region: eu-central-1, preventDestroy: false }\n"],
    ["other on this machine", "name: other\ntarget: local\n"],
  ])("terraform destroy: refuses a file that now defines %s", async (label, definition) => {
    await project.write("cluster.yaml", definition);
    const { code, output } = await project.shell(`${TERRAFORM} destroy -auto-approve -no-color`);
    expect(code).toBe(1);
    expect(output).toMatch(new RegExp(`cluster.yaml now defines ${label}.*\n.*undo the edit`));
    // The next test follows this advice.
    await project.define();
  });

  test("destroy: stops all members and keeps their data", async () => {
    const records = Object.values(project.running());
    expect(records).toHaveLength(3);
    const { code, output } = await project.cdktf(["destroy", "--auto-approve"]);
    expect(code, output).toBe(0);
    expect(records.map(isRunning)).toEqual([false, false, false]);
    for (const member of MEMBERS)
      expect(output).toContain(`data kept in .cdktf-etcd/bare/members/${member}/data`);
    const { stdout } = await project.run(["down", "--delete-data"]);
    expect(stdout).toContain("deleted .cdktf-etcd/bare");
  });
});

function isAlive(pid: number): boolean {
  try {
    return process.kill(pid, 0);
  } catch {
    return false;
  }
}
