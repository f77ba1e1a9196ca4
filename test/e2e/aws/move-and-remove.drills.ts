/** Follows the steps of docs/own-stack.md that move and remove a cluster. The tests run in order. */
import { readFileSync } from "node:fs";
import { describe, expect, test } from "vitest";
import { whileDenied } from "../../support/aws/deploy-policy";
import { DEPLOY, endsHealthy, lastScreen, UNATTENDED } from "../../support/aws/shared-steps";
import { stopAfterFailure } from "../../support/stop-after-failure";
import { lab, terminal, useExistingVpc, writeApp } from "./support/existing-vpc";
import { expectNoLoss, IN_LAB, shell, startLoad } from "./support/shared-lab";

const PAGE = readFileSync("docs/own-stack.md", "utf8");
const ADVICE = "put_the_EtcdCluster_back__to_remove_it_first_deploy_it_with_preventDestroy_false";

/** The shell blocks below a heading of the page, with the options that the tests need. */
function blocks(heading: string): string[] {
  const section = PAGE.split(/^## /m).find((one) => one.startsWith(heading)) ?? expect.fail(heading);
  return [...section.matchAll(/^ *```sh\n(.*?)^ *```$/gms)].map(([, block = ""]) =>
    `set -e\n${block}`
      .replaceAll(/cdktf deploy.*/g, `$& ${UNATTENDED}`)
      .replaceAll(/cdktf diff.*/g, "$& --skip-provider-lock"),
  );
}

const [UNPROTECT = "", KEEP_BACKUP = "", REMOVE = ""] = blocks("Remove the cluster");

async function expectRefused(): Promise<void> {
  expect(lastScreen(await terminal.fails(REMOVE))).toContain(ADVICE);
}

async function expectRemoved(): Promise<void> {
  await terminal.succeeds(REMOVE);
  expect(await terminal.succeeds("terraform -chdir=cdktf.out/stacks/platform state list")).not.toContain(
    "etcd",
  );
  const { instances, volumes } = await lab.project.readBack();
  expect([instances, volumes]).toEqual([[], []]);
}

/** Identifies the running etcd. systemd assigns a new ID at each start. */
const invocationId = (): Promise<string> =>
  shell(lab, "etcd-0", "systemctl show --property=InvocationID etcd");

describe("docs/own-stack.md", IN_LAB, () => {
  stopAfterFailure();
  useExistingVpc();

  test("Remove the cluster: works after a failed first deploy, whose cause remains", async () => {
    await terminal.succeeds("node main.js && npx cdktf-etcd pki init --stack cdktf.out/stacks/platform");
    await whileDenied(lab.project.emulator, { Action: "s3:PutBucketPolicy" }, async () => {
      expect(await terminal.fails(DEPLOY)).toContain("PutBucketPolicy");
      await writeApp({ isRemoved: true });
      await expectRefused();

      await writeApp({ aws: { preventDestroy: false } });
      expect(await terminal.fails(UNPROTECT)).toContain("PutBucketPolicy");
      await writeApp({ isRemoved: true });
      await expectRemoved();
    });
  });

  test("cdktf deploy: creates the cluster again", async () => {
    await writeApp({});
    await endsHealthy(terminal, "demo", DEPLOY);
  });

  test.each([
    ["a new stack", "platform", "storage"],
    ["a deployed stack", "storage", "platform"],
  ] as const)("Move the cluster: to %s, without stopping the member", async (_title, from, to) => {
    const [list = "", move = "", review = "", deploy = ""] = blocks("Move the cluster").map((block) =>
      block.replaceAll(/platform|storage/g, (name) => (name === "platform" ? from : to)),
    );
    const load = await startLoad(lab);
    const before = await invocationId();

    await writeApp({ stack: to, stacks: ["platform", "storage"] });
    const withoutSteps = await terminal.fails(`npx cdktf deploy ${from} ${UNATTENDED}`);
    expect(lastScreen(withoutSteps)).toContain(ADVICE);

    await terminal.succeeds(`${list}\n${move}`);
    const plans = await terminal.succeeds(review);
    expect(plans).not.toMatch(/# aws_\S+ (will|must) be/);
    expect(await terminal.succeeds(deploy)).toContain("cluster demo on AWS is healthy");

    expect(await invocationId()).toBe(before);
    await expectNoLoss(lab, load);
  });

  test("Remove the cluster: is refused without the first step, and keeps the backup that it downloads", async () => {
    await terminal.succeeds("npx cdktf-etcd backup take --stack cdktf.out/stacks/platform");
    await writeApp({ isRemoved: true });
    await expectRefused();

    await writeApp({ aws: { preventDestroy: false } });
    await terminal.succeeds(UNPROTECT);
    await terminal.succeeds(KEEP_BACKUP);
    await writeApp({ isRemoved: true });
    await expectRemoved();
    await terminal.succeeds("ls *.db*");
  });
});
