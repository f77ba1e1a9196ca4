import type { Command } from "commander";
import { UsageError } from "../../errors";
import { loadCluster } from "../../operations/definition-file";
import { selectMembers } from "../../operations/options";
import type { UpOptions } from "../../operations/up";
import { printLine } from "../../print";
import {
  addExamples,
  ALLOW_DOWNTIME_OPTION,
  CLUSTER_OPTION,
  TARGET_OPTION,
  USER_OPTION,
  VERBOSE_OPTION,
  YES_OPTION,
} from "../common-options";
import { EXIT } from "../exit-codes";
import { confirmPlan, type ConfirmOptions } from "../output/confirm-plan";
import type { Run } from "../program";
import { up, verifyChanges } from "./up";

interface RollOptions extends UpOptions, ConfirmOptions {
  readonly all?: boolean | undefined;
  readonly stack?: string | undefined;
}

export function declare(program: Command, run: Run): void {
  const command = program
    .command("roll")
    .description("Restart members one at a time; on AWS, replace their instances")
    .argument("[members...]", "members to restart even if they are up to date")
    .option("--all", "all members")
    .option(...CLUSTER_OPTION)
    .option(...TARGET_OPTION)
    .option("--stack <folder>", "synthesized stack with your own EtcdCluster; NAME=FOLDER if it has several")
    .option("--timeout <duration>", "how long to wait until members are healthy (default: 60s; 10m on AWS)")
    .option(...USER_OPTION)
    .option("--dry-run", "only print what would change")
    .option(...ALLOW_DOWNTIME_OPTION)
    .option(...YES_OPTION)
    .option(...VERBOSE_OPTION)
    .action((members: string[], options: RollOptions) => run((signal) => roll(members, options, signal)));
  addExamples(
    command,
    ["roll etcd-1", "roll --all", "roll --target aws", "roll --stack cdktf.out/stacks/platform"],
    `
Locally and over SSH, this also applies changes in the definition, like \`cdktf-etcd up\`.
On AWS, it does what \`cdktf deploy\` leaves out: it promotes new members, replaces outdated
instances, and removes members that are no longer defined.
`,
  );
}

async function roll(members: readonly string[], options: RollOptions, signal: AbortSignal): Promise<number> {
  const { all = false, stack } = options;
  if (all && members.length > 0) throw new UsageError("use either names of members or --all");
  if (stack !== undefined && (options.cluster ?? options.target) !== undefined)
    throw new UsageError("--stack cannot be combined with --cluster or --target");
  const source = stack ?? (await loadCluster(options, "local"));
  const selected = all ? "all" : members;
  const restart = typeof source === "string" ? selected : selectMembers(source, selected);
  if (typeof source !== "string" && source.target !== "aws") {
    if (restart.length === 0) throw new UsageError("name the members to restart, or use --all");
    return up({ ...options, target: source.target, restart }, signal);
  }
  const { rollOnAws } = await import("../../operations/aws-cluster.js");
  const changes = await rollOnAws(
    source,
    { ...options, restart },
    {
      signal,
      onLine: printLine,
      confirm: (resources, steps) => confirmPlan(resources, options, signal, steps),
    },
  );
  // Removed members are in Terraform's output until the next deploy, which verifies the cluster.
  return changes.deployed === undefined
    ? EXIT.ok
    : verifyChanges(changes, { ...options, target: "aws" }, signal);
}
