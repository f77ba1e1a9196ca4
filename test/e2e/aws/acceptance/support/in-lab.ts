/** Starts `npm run acceptance` in the lab's network namespace, where the only AWS is the emulator. */
import { chmod } from "node:fs/promises";
import { delimiter, dirname, join, resolve } from "node:path";
import { quoteForShell } from "../../../../../lib/common/messages";
import { ACCOUNT_ID } from "../../../../support/aws/emulator";
import { pythonWith } from "../../../../support/aws/python";
import { printed } from "../../../../support/aws/shared-steps";
import type { RunningCli } from "../../../../support/cli";
import { defaultEtcd } from "../../../../support/etcd";
import { Lab } from "../../../../support/lab/lab";

const AWS_CLI_RELEASE = "1.45.11";

export const ACCEPTANCE = ["npm", "--prefix", resolve("."), "run", "-s", "acceptance", "--"] as const;
export const FOR_LAB = ["--account", ACCOUNT_ID, "--based-on", "cluster.yaml"] as const;

/** The shell of a user who works on a different cluster. */
export const OTHER_CLUSTER = {
  CDKTF_ETCD_CLUSTER: "/production/cluster.yaml",
  CDKTF_APP: "production",
  CDKTF_ETCD_CACHE_DIR: "/dev/null/production",
  CDKTF_ETCD_OUTPUTS: "production",
  ETCDCTL_ENDPOINTS: "https://production.invalid:2379",
  ETCDCTL_COMMAND_TIMEOUT: "production",
  TF_CLI_ARGS: "-production",
  TF_CLI_ARGS_apply: "-production",
  TF_DATA_DIR: "/dev/null/production",
  TF_WORKSPACE: "production",
  AWS_PROFILE: "production",
} as const;

/**
 * Its `aws` is the real CLI, except for sessions, and appends its variables to `variables.log`. Machines only boot
 * during `syncDuring`.
 */
export async function acceptanceLab(): Promise<Lab> {
  const python = await pythonWith(`awscli-${AWS_CLI_RELEASE}`, [`awscli==${AWS_CLI_RELEASE}`]);
  const { etcd } = await defaultEtcd();
  const lab = await Lab.create({ sessionManager: true });
  const { folder, terraform } = lab.project;
  const aws = [
    "#!/bin/sh",
    `env | grep -E '^(${Object.keys(OTHER_CLUSTER).join("|")})=' >>${quoteForShell(join(folder, "variables.log"))}`,
    `[ "$2" != start-session ] || exec ${quoteForShell(resolve("test/support/aws/aws-stand-in.mjs"))} "$@"`,
    `exec ${quoteForShell(python)} -m awscli "$@"`,
  ];
  await lab.project.write("bin/aws", aws.join("\n"));
  await chmod(join(folder, "bin/aws"), 0o755);
  await lab.project.write("bin/session-manager-plugin", "");
  const PATH = [join(folder, "bin"), dirname(etcd), terraform.env["PATH"]].join(delimiter);
  Object.assign(terraform.env, { PATH, XDG_CACHE_HOME: join(folder, "cache") });
  return lab;
}

/** With `setsid`, npm has a process group without `nsenter`, like a job of a shell. */
export function startAcceptance({ project }: Lab, ...args: readonly string[]): RunningCli {
  const running = project.start(["setsid", ...ACCEPTANCE, ...args], OTHER_CLUSTER);
  for (const stream of [running.child.stdout, running.child.stderr])
    stream?.on("data", (text: string) => process.stdout.write(text));
  return running;
}

export const clusterName = (output: string): string => printed(/(?<=^name: )\S+/m, output);

export const resultsFolder = ({ project }: Lab, output: string): string =>
  join(project.folder, "acceptance-runs", clusterName(output));

/** Resolves when the program has printed this text, or has exited. */
export async function hasPrinted(running: RunningCli, text: string): Promise<boolean> {
  const found = new Promise<boolean>((done) => {
    const check = (): void => {
      if (running.output().includes(text)) done(true);
    };
    running.child.stdout?.on("data", check);
    check();
  });
  return Promise.race([found, running.result.then(() => false)]);
}
