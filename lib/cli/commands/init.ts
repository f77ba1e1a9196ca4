import { printLine } from "../../common/print";
import type { DefinitionOptions } from "../../project/definition-file";
import { OPTIONS, type CliCommand } from "../common-options";
import type { Run } from "../exit-codes";

export function declare(program: CliCommand, run: Run): void {
  program
    .command("init")
    .description("Write cluster.yaml for a new cluster")
    .argument("[name]", "name of the cluster", "demo")
    .option(OPTIONS.target[0], "aws, ssh or local (default: $CDKTF_ETCD_TARGET, then local)")
    .action((name: string, options: DefinitionOptions) => run(() => initialize(name, options)))
    .examples(["init", "init --target ssh prod", "init --target aws locks"]);
}

async function initialize(name: string, options: DefinitionOptions): Promise<void> {
  const { init } = await import("../../operations/init.js");
  const { target, written, notIgnored, modules, setup } = init(name, options);
  const cli = modules === undefined ? "cdktf-etcd" : "npx cdktf-etcd";
  printLine(written.length === 0 ? "all files already exist" : `wrote ${written.join(", ")}`);
  printStep("Add these lines to your .gitignore, to keep keys, state and backups out of Git:", notIgnored);
  printStep("Prepare the project:", setup);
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
  if (modules !== undefined)
    printStep("To run cdktf-etcd without npx, as the docs do:", [`export PATH="$PWD/${modules}/.bin:$PATH"`]);
}

function printStep(title: string, lines: readonly string[]): void {
  if (lines.length > 0) for (const line of ["", title, ...lines.map((each) => `  ${each}`)]) printLine(line);
}
