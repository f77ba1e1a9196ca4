/** Follows docs/failed-instance.md in a lab whose third zone fails, while a client writes. Needs the AWS CLI. */
import { readFileSync } from "node:fs";
import { readFile, rename } from "node:fs/promises";
import { join, resolve } from "node:path";
import { afterAll, beforeAll, describe, expect, test, vi } from "vitest";
import { parse, stringify } from "yaml";
import { TIMEOUT_VARIABLE } from "../../../lib/terraform/deploy-variables";
import { DEPLOY_OPTIONS, PARALLEL } from "../../aws/support/aws-project";
import { APP, type CliResult } from "../../support/cli";
import { stopAfterFailure } from "../../support/stop-after-failure";
import { HANG_MS } from "../hypervisor/machine";
import { labProblem } from "../image/requirements";
import { WriteLoad } from "../load/write-load";
import { Lab } from "./lab";
import { REGION } from "./lab-definition";

const STEP_MS = 1_800_000;
const WAIT = { timeout: HANG_MS, interval: 1000 };
const PAGE = readFileSync("docs/failed-instance.md", "utf8");
const OWN_STACK = "--stack cdktf.out/stacks/platform";

/** The code blocks below a heading of the page. */
function blocks(heading: string): string[] {
  const section = PAGE.split(/^#+ /m).find((one) => one.startsWith(heading)) ?? expect.fail(heading);
  return [...section.matchAll(/^```\w+\n(.*?)^```$/gms)].map(([, block = ""]) => block);
}

export function describeLostZone(kind: "cluster.yaml" | "own stack"): void {
  const isOwn = kind === "own stack";
  const definitionFile = isOwn ? "props.yaml" : "cluster.yaml";
  let lab: Lab;
  let load: WriteLoad | undefined;

  /** Runs commands as in one shell, and answers their questions. */
  async function attempt(commands = ""): Promise<CliResult> {
    const script = (isOwn ? commands.replaceAll("--target aws", OWN_STACK) : commands)
      .replace(/^cdktf-etcd (up|roll) .*/gm, `$& --yes --timeout ${HANG_MS / 1000}s`)
      .replace(/^npx cdktf deploy .*/gm, `$& ${DEPLOY_OPTIONS.join(" ")}`);
    const save =
      "export -p | grep -E '^export (AWS_DEFAULT_REGION|instance|interface|volume|stack|prefix|pattern)='";
    const lines = [
      `set -ae; PATH="${resolve("bin")}:$PATH"; touch variables; . ./variables`,
      `trap "${save} > variables || true" EXIT`,
      script,
    ];
    const env = { ...PARALLEL, TARGET: undefined, [TIMEOUT_VARIABLE]: `${HANG_MS / 1000}s` };
    const result = await lab.syncDuring(lab.project.shell(lines.join("\n"), env));
    console.log(`${script}\n${result.output.replace(/^(?: {2}aws_|platform ).*\n/gm, "")}`);
    return result;
  }

  async function run(commands: string | undefined): Promise<string> {
    const { code, output } = await attempt(commands ?? expect.fail("the page lacks this block"));
    expect(code, output).toBe(0);
    return output;
  }

  async function define(changes: object): Promise<void> {
    const old = parse(await readFile(join(lab.project.folder, definitionFile), "utf8")) as object;
    await lab.project.write(definitionFile, stringify({ ...old, ...changes }));
  }

  /** Checks the member list, and that these members have all acknowledged writes. */
  async function expectVoters(...names: string[]): Promise<void> {
    const command = ["bash", "-lc", "etcdctl member list"];
    const list = await vi.waitFor(() => lab.machine("etcd-0").run(command), WAIT);
    const listed = list.split("\n").map((line) => /, started, (\S+),.*, false$/.exec(line)?.[1] ?? line);
    expect(listed.filter(Boolean).toSorted()).toEqual(names);
    load!.setEndpoints(names.map((name) => lab.endpoint(name)));
    await load!.acknowledgedAfter(Date.now(), 10);
    expect((await load!.check()).problems).toEqual([]);
    expect(lab.unsafeStops).toEqual([]);
  }

  async function deployOwnStack(): Promise<void> {
    const { project } = lab;
    await rename(join(project.folder, "cluster.yaml"), join(project.folder, definitionFile));
    const app = `node ${APP[0]} ${join(__dirname, "own-stack-app.ts")}`;
    await project.write(
      "cdktf.json",
      JSON.stringify({ language: "typescript", app, projectId: "aws", sendCrashReports: "false" }),
    );
    await run(`npx cdktf synth\ncdktf-etcd pki init ${OWN_STACK}\nnpx cdktf deploy platform`);
  }

  describe.skipIf(labProblem() !== undefined)(`lost zone, ${kind}`, { timeout: STEP_MS }, () => {
    stopAfterFailure();

    beforeAll(async () => {
      lab = await Lab.create();
      await (isOwn ? deployOwnStack() : run("cdktf-etcd up --target aws"));
      const { endpoints, tls, project } = lab;
      load = new WriteLoad({ endpoints, tls, wrap: (words) => project.namespace.command(words, "/") });
      await load.acknowledgedAfter(0, 10);
    }, STEP_MS);
    afterAll(async () => {
      await load?.stop();
      await lab?.dispose();
    }, STEP_MS);

    test("roll: cannot stop the instance, and names the page", async () => {
      // The machine keeps running, so that it comes back with all that it knew.
      await lab.network.pullCable("etcd-2");
      await lab.project.emulator.loseZone(`${REGION}c`);
      const { code, output } = await attempt("cdktf-etcd roll etcd-2 --target aws");
      expect(code, output).not.toBe(0);
      expect(output).toContain("docs/failed-instance.md");
    });

    test("the page's commands exchange the member, and no write is lost", async () => {
      expect(await run(blocks("1.")[0])).toMatch(/instance=i-\w+ interface=eni-\w+ volume=vol-\w+\n/);
      expect(await run(blocks("2.")[0])).toMatch(/Member +\w+ removed/);
      await expectVoters("etcd-0", "etcd-1");
      await define(parse(blocks("3.")[0] ?? "") as object);
      const [variables, ownVariables, list, remove] = blocks("4.");
      await run(isOwn ? ownVariables : variables);
      expect((await run(list)).match(/^aws_\w+\./gm)).toHaveLength(4);
      await run(remove);
      expect(await run(blocks("5.")[isOwn ? 1 : 0])).toContain("cluster demo is healthy");
      await expectVoters("etcd-0", "etcd-1", "etcd-3");
    });

    test("the old member stays out when its zone is back, even after a reboot", async () => {
      const old = lab.machine("etcd-2");
      const rejected = ["journalctl", "--boot", "--unit=etcd", "--grep=permanently removed"];
      await lab.project.emulator.loseZone(undefined);
      await lab.network.plugCable("etcd-2");
      await vi.waitFor(() => old.run(rejected), WAIT);
      await old.cutPower();
      await old.powerOn();
      await vi.waitFor(() => old.run(rejected), WAIT);
      await expectVoters("etcd-0", "etcd-1", "etcd-3");
    });

    test("the page's commands delete the old member's resources", async () => {
      await run(blocks("When the zone is back")[0]);
      const { volumes, interfaces } = await lab.project.readBack();
      const zones = [...volumes, ...interfaces].map(({ availabilityZone }) => availabilityZone);
      expect(zones).not.toContain(`${REGION}c`);
      await expectVoters("etcd-0", "etcd-1", "etcd-3");
    });

    test.skipIf(isOwn)("up: uses three zones again", async () => {
      await define({ members: 3 });
      await run("cdktf-etcd up --target aws");
      await expectVoters("etcd-0", "etcd-1", "etcd-2");
    });
  });
}
