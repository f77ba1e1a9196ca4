/**
 * An `EtcdCluster` in the user's own stack and VPC, from the packed tarball, with one booted member. An aspect tags
 * the whole stack.
 */
import { afterAll, beforeAll } from "vitest";
import { useOwnStack } from "../../../support/aws/aws-project";
import { taggingAspect } from "../../../support/aws/tagging-aspect";
import { Lab } from "../../../support/lab/lab";
import { labDefinition, REGION } from "../../../support/lab/lab-definition";
import { Terminal } from "../../../support/lab/terminal";
import { STEP_MS } from "../../../support/timeouts";
import { prepareAccount, STATES } from "./existing-account";
import { planOf, type Plan } from "./plan";

export let lab: Lab;
export let terminal: Terminal;
export let account: Awaited<ReturnType<typeof prepareAccount>>;

interface Edit {
  /** The construct's ID. */
  readonly id?: string;
  readonly aws?: object;
  /** Value of the aspect's tag. */
  readonly team?: string;
}

export async function writeApp({ id = "etcd", aws, team = "platform" }: Edit): Promise<void> {
  const base = { ...labDefinition(lab.mirror), target: undefined };
  const defaults = { region: undefined, sessionManager: undefined };
  const props = { ...base, members: 1, aws: { ...base.aws, ...defaults, ...account, ...aws } };
  await lab.project.write(
    "main.js",
    `const { AwsProvider } = require("@cdktf/provider-aws/lib/provider");
     const { App, Aspects, S3Backend, TerraformStack } = require("cdktf");
     const { EtcdCluster } = require("cdktf-etcd");
     const app = new App();
     const stack = new TerraformStack(app, "platform");
     new S3Backend(stack, { bucket: "${STATES}", key: "platform", encrypt: true, region: "${REGION}" });
     new AwsProvider(stack, "aws", { region: "${REGION}" });
     Aspects.of(stack).add((${taggingAspect.toString()})({ team: "${team}" }));
     new EtcdCluster(stack, "${id}", ${JSON.stringify(props)});
     app.synth();`,
  );
}

export async function plan(edit: Edit, ...options: string[]): Promise<Plan> {
  await writeApp(edit);
  await terminal.succeeds("node main.js");
  return planOf(lab.project.terraform, lab.project.stackFolder, options);
}

/** Creates the lab and the app for all tests of a suite. */
export function useExistingVpc(edit: Edit = {}): void {
  beforeAll(async () => {
    lab = await Lab.create();
    terminal = new Terminal(lab, "package");
    account = await prepareAccount(lab.project.emulator);
    await useOwnStack(lab.project);
    await writeApp(edit);
  }, STEP_MS);
  afterAll(() => lab?.dispose(), STEP_MS);
}
