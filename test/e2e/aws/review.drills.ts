/** What a reviewer of the shipped `cluster.yaml` has to read, and which changes run the check. No instance boots. */
import { appendFile, readdir, readFile, rm } from "node:fs/promises";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { parse, parseDocument, stringify } from "yaml";
import { AwsProject, DEPLOY_OPTIONS, SHORT_CHECK } from "../../support/aws/aws-project";
import { releaseMirror, type ReleaseMirror } from "../../support/aws/release-mirror";
import { TYPICAL } from "../../support/definitions";
import { labDefinition, REGION } from "../../support/lab/lab-definition";
import { useAwsStandIn } from "../../support/lab/services/session-manager";
import { stopAfterFailure } from "../../support/stop-after-failure";
import { STEP_MS } from "../../support/timeouts";
import { planOf } from "./support/plan";

const CHECK = "terraform_data.verify_endpoints";
const DRIFT = "changed outside of Terraform";

let project: AwsProject;
let mirror: ReleaseMirror;

async function edit(key: string, value: unknown): Promise<void> {
  const definition = parseDocument(await readFile(join(project.folder, "cluster.yaml"), "utf8"));
  definition.setIn(key.split("."), value);
  await project.write("cluster.yaml", definition.toString());
}

async function expectDiff(subject: string, maxLines: number): Promise<string> {
  const { code, output } = await project.shell("npx cdktf diff --skip-provider-lock --no-color");
  expect(code, output).toBe(0);
  const lines = output.trimEnd().split("\n").length;
  console.log(`cdktf diff, ${subject}: ${lines} lines`);
  expect(lines).toBeLessThanOrEqual(maxLines);
  expect(output).not.toContain(DRIFT);
  return output;
}

const deploy = () => project.shell(`npx cdktf deploy --no-color ${DEPLOY_OPTIONS.join(" ")}`, SHORT_CHECK);

/** The check cannot pass without machines. In the state, a failed one differs only in this mark. */
const markAsPassed = () => project.terraform.run(project.stackFolder, ["untaint", CHECK]);

beforeAll(async () => {
  project = await AwsProject.create({ definition: stringify(TYPICAL), region: REGION });
  mirror = await releaseMirror(project.namespace);
  // Without machines, the stand-in for Session Manager finds no agent.
  await useAwsStandIn(project, project.folder);
  // The mirror has this machine's etcd.
  const { etcd, aws } = labDefinition(mirror);
  for (const key of ["release", "sha256", "downloadBaseUrl"] as const) await edit(`etcd.${key}`, etcd?.[key]);
  await edit("aws.instanceType", aws?.instanceType);
  expect(await project.run(["pki", "init"])).toMatchObject({ code: 0 });
}, STEP_MS);
afterAll(async () => {
  await project?.dispose();
  await mirror?.remove();
}, STEP_MS);

describe("cluster.yaml on AWS", { timeout: STEP_MS }, () => {
  stopAfterFailure();

  test("cdktf diff: the first plan has at most 3,800 lines", async () => {
    const plan = await expectDiff("first plan", 3800);
    expect(plan).not.toContain("Check block");
    expect(plan).toMatch(/etcd_initial_cluster += "etcd-0=https:\/\/10\.40\.0\.10:2380,etcd-1=/);
  });

  test("workflow in docs/aws.md: shows a new root command in the job summary", async () => {
    const [, workflow = ""] =
      /```yaml\n(name: Plan.*?)```/s.exec(await readFile("docs/aws.md", "utf8")) ?? [];
    const { jobs } = parse(workflow) as { jobs: { plan: { steps: { run?: string }[] } } };
    const step = jobs.plan.steps.find(({ run }) => run?.includes("diff"))?.run;
    const commit = "git -c user.name=test -c user.email=test@example.com commit -m edit cluster.yaml";
    await project.shell(`git init && git add cluster.yaml && ${commit}`);
    await edit("aws.cloudInit.runcmd", ["touch /planted"]);

    // This project uses the packages of the checkout, so it has none to install.
    const script = `set -e; npm() { :; }; ${commit}; GITHUB_SHA=$(git rev-parse HEAD)\n${step}`;
    const { code, output } = await project.shell(script, {
      RUNNER_TEMP: ".",
      GITHUB_STEP_SUMMARY: "summary",
    });
    expect(code, output).toBe(0);
    const summary = await readFile(join(project.folder, "summary"), "utf8");
    expect(summary).toMatch(/^ {4}\+ +touch \/planted$/m);
    expect(summary).not.toContain("ETCD_NAME");
    await project.shell("git switch --detach HEAD^");
  });

  test("cdktf diff: has at most 250 lines for a changed setting, after a failed and after a passed check", async () => {
    expect((await deploy()).output).toContain("cluster demo on AWS is not verified");
    await edit("etcd.settings.autoCompactionRetention", "2h");
    expect(await expectDiff("after a failed check", 250)).toContain(`${CHECK} is tainted`);
    await markAsPassed();
    expect(await expectDiff("after a passed check", 250)).toContain("autoCompactionRetention 1h → 2h");
  });

  test.each([
    ["program", "cdktf.out/stacks/demo-aws/assets/programs/etcd-sync", 'programs["etcd-sync"]'],
    ["CA file", "pki/demo/peer-ca.crt", 'ca_certificates["members/etcd-2/peer-ca.crt"]'],
  ])("plan: runs the check for a changed %s", async (_, file, object) => {
    const path = join(project.folder, file);
    const content = await readFile(path);
    // The digest of the CAs ignores this character, so the plan does not take it for a different CA.
    await appendFile(path, "\r");
    const { actions } = await planOf(project.terraform, project.stackFolder, ["-refresh=false"]);
    await project.write(file, content);
    expect(actions).toEqual(expect.arrayContaining([`update aws_s3_object.${object}`, `replace ${CHECK}`]));
  });

  test("cdktf deploy: deletes the check before it uploads a renewed certificate, and runs it afterwards", async () => {
    expect(await project.run(["pki", "renew", "etcd-0"])).toMatchObject({ code: 0 });
    const { output } = await deploy();
    const events = output.match(/(?<=: )(Destruction complete|Modifying|Modifications complete|Creating)/g);
    expect(events?.join()).toMatch(/^Destruction complete(,Modif[a-z ]+)+,Creating$/);
    expect(output).toContain("cluster demo on AWS is not verified");
    expect(output).not.toContain(DRIFT);
    await markAsPassed();
  });

  test("cdktf deploy: runs the check that a replacement with -target has left out", async () => {
    const only = [
      "-replace=aws_instance.etcd-0_instance",
      "-target=aws_volume_attachment.etcd-0_data_attachment",
    ];
    await project.terraform.run(project.stackFolder, ["apply", "-auto-approve", ...only]);
    expect((await deploy()).output).toContain("cluster demo on AWS is not verified");
    await markAsPassed();
  });

  test("cdktf deploy: changes no object without the private keys", async () => {
    const { buckets } = await project.readBack();
    const pki = join(project.folder, "pki");
    for (const file of await readdir(pki, { recursive: true }))
      if (file.endsWith(".key")) await rm(join(pki, file));
    expect((await deploy()).output).toContain("Resources: 0 added, 0 changed, 0 destroyed");
    expect((await project.readBack()).buckets).toEqual(buckets);
  });
});
