/**
 * An `EtcdCluster` in the user's own stack and VPC, from the packed tarball, with one booted member. An aspect tags
 * the whole stack.
 */
import { afterAll, beforeAll } from "vitest";
import { PROVIDER_VERSION } from "../../../support/aws-provider";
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
  /** All stacks of the app. */
  readonly stacks?: readonly string[];
  /** The stack that has the cluster. */
  readonly stack?: string;
  /** Whether the app no longer has the cluster. */
  readonly isRemoved?: boolean;
}

export async function writeApp(edit: Edit): Promise<void> {
  const { id = "etcd", aws, team = "platform", stack = "platform", stacks = [stack], isRemoved } = edit;
  const base = { ...labDefinition(lab.mirror), target: undefined };
  const defaults = { region: undefined, sessionManager: undefined };
  const props = { ...base, members: 1, aws: { ...base.aws, ...defaults, ...account, ...aws } };
  const cluster = `new EtcdCluster(app.node.findChild("${stack}"), "${id}", ${JSON.stringify(props)});`;
  // docs/own-stack.md asks for this before a stack loses its cluster.
  const pin = `stack.addOverride("terraform.required_providers.aws.version", "${PROVIDER_VERSION}");`;
  await lab.project.write(
    "main.js",
    `const { AwsProvider } = require("@cdktf/provider-aws/lib/provider");
     const { App, Aspects, S3Backend, TerraformStack } = require("cdktf");
     const { EtcdCluster } = require("cdktf-etcd");
     const app = new App();
     for (const name of ${JSON.stringify(stacks)}) {
       const stack = new TerraformStack(app, name);
       new S3Backend(stack, { bucket: "${STATES}", key: name, encrypt: true, region: "${REGION}" });
       new AwsProvider(stack, "aws", { region: "${REGION}" });
       Aspects.of(stack).add((${taggingAspect.toString()})({ team: "${team}" }));
       ${isRemoved || stacks.length > 1 ? pin : ""}
     }
     ${isRemoved ? "" : cluster}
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
