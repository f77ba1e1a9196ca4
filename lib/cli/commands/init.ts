import { stateFileName, TARGETS, type Target } from "../../cluster/cluster";
import { TRAITS } from "../../cluster/traits";
import { printLine } from "../../common/print";
import { oneOf } from "../../project/options";
import type { CliCommand } from "../common-options";

export function declare(program: CliCommand): void {
  program
    .command("init")
    .description("Write cluster.yaml for a new cluster")
    .argument("[name]", "name of the cluster", "demo")
    .option("-t, --target <target>", "aws, ssh or local", "local")
    .runs((_, name: string, options: { target: string }) =>
      initialize(name, oneOf("--target", options.target, TARGETS)),
    )
    .examples(["init", "init --target ssh prod", "init --target aws locks"]);
}

async function initialize(name: string, target: Target): Promise<void> {
  const { init } = await import("../../operations/init.js");
  const { written, notIgnored, modules, setup } = init(name, target);
  const cli = modules === undefined ? "cdktf-etcd" : "npx cdktf-etcd";

  printLine(written.length === 0 ? "all files already exist" : `wrote ${written.join(", ")}`);
  printStep("Add these lines to your .gitignore, to keep keys, state and backups out of Git:", notIgnored);
  printStep("Prepare the project:", setup);
  if (TRAITS[target].needsCdktf) printLine(`\n${stateAdvice(stateFileName({ name, target }))}`);

  const steps = {
    local: { "Start the cluster on this machine:": [`${cli} up`] },
    ssh: {
      "Set the addresses and the user in cluster.yaml, then check the plan:": [`${cli} up --dry-run`],
      "Deploy the cluster:": [`${cli} up`],
    },
    aws: {
      "Check the region in cluster.yaml, then create the certificates:": [`${cli} pki init`],
      "Install Terraform, the AWS CLI and its Session Manager plugin, then synthesize:": ["npx cdktf synth"],
      "Deploy with your AWS credentials. AWS charges for the resources:": ["npx cdktf deploy"],
    },
  };
  for (const [title, commands] of Object.entries(steps[target])) printStep(title, commands);

  if (modules !== undefined) {
    printStep("To run cdktf-etcd without npx, as the docs do:", [`export PATH="$PWD/${modules}/.bin:$PATH"`]);
  }
}

const stateAdvice = (stateFile: string): string =>
  [
    "Keep Terraform's state: set aws.state in cluster.yaml before the first deploy.",
    `Otherwise, back up ${stateFile} after each change.`,
    "Commit the folder wait-for-terraform, which protects the state after Ctrl-C.",
  ].join("\n");

function printStep(title: string, lines: readonly string[]): void {
  if (lines.length > 0) for (const line of ["", title, ...lines.map((text) => `  ${text}`)]) printLine(line);
}
