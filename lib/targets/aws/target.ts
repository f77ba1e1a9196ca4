import type { App, TerraformStack } from "cdktf";
import type { BackupStore } from "../../backups/backup";
import { findTools, type EtcdTools } from "../../binaries/tools";
import type { AwsCluster } from "../../cluster/cluster";
import type { Io } from "../../project/io";
import { readRemains, requireOutput } from "../../project/not-deployed";
import { selectMembers } from "../../project/options";
import { outputsFrom } from "../../project/outputs-file";
import { renderMemberFiles, renderUserData } from "../../rendering/member-files";
import type { StateLocation } from "../../terraform/state";
import type { Deployment, DeploymentTarget, LogRequest, MemberFile, OpenOptions } from "../target";
import { consoleCommand } from "./deployed";
import { stateOf } from "./run-terraform";

export class AwsTarget implements DeploymentTarget {
  constructor(private readonly cluster: AwsCluster) {}

  get state(): StateLocation {
    return stateOf(this.cluster);
  }

  async addStack(app: App): Promise<TerraformStack> {
    const { AwsStack } = await import("./aws-stack.js");
    return new AwsStack(app, this.cluster);
  }

  memberFiles(name: string): MemberFile[] {
    const { cluster } = this;
    return cluster.members
      .filter((member) => member.name === name)
      .flatMap((member) => [
        { path: "user-data", content: renderUserData(cluster, member) },
        ...renderMemberFiles(cluster, member),
      ]);
  }

  async logs({ member, since, lastLines, follow }: LogRequest): Promise<{ commands: string[] }> {
    const outputs = outputsFrom(await requireOutput(this.cluster, this.state), this.state.name);
    const names = selectMembers(outputs, member === undefined ? "all" : [member]);

    const { region, sessionManager } = outputs.aws ?? {};
    const setup = sessionManager === true ? "" : " (first set aws.sessionManager: true, and deploy)";
    const shells = outputs.members
      .filter(({ name }) => names.includes(name))
      .flatMap(({ name, aws }) => [
        `To see the log of ${name}, open a shell${setup}:`,
        `  aws ssm start-session --region ${region} --target ${aws?.instanceId}`,
      ]);
    const consoles = names.flatMap((name) => [
      `If ${name} did not start, its console shows why:`,
      `  ${consoleCommand(outputs, name)}`,
    ]);

    const range = since === undefined ? `--lines=${lastLines}` : `--since=@${Math.floor(+since / 1000)}`;
    const flags = follow ? `${range} --follow` : range;

    const commands = [
      ...shells,
      "In that shell, run:",
      `  sudo journalctl --unit=etcd --output=cat ${flags}`,
      ...consoles,
    ];
    return { commands };
  }

  findTools(signal: AbortSignal, withoutPackage?: boolean): Promise<EtcdTools> {
    return findTools({ ...this.cluster.etcd, withoutPackage }, signal);
  }

  withBackups<T>(options: OpenOptions, io: Io, use: (store: BackupStore) => Promise<T>): Promise<T> {
    return this.open("read", options, io, (deployment) => use(deployment.backups()));
  }

  async open<T>(
    mode: "read" | "change",
    options: OpenOptions,
    io: Io,
    use: (deployment: Deployment) => Promise<T>,
  ): Promise<T> {
    const { AwsDeployment } = await import("./deployment.js");
    const { AwsSession } = await import("./session.js");
    return AwsSession.with(options, io, async (session) => {
      await session.open(mode, options.deployed ?? (await this.state.readOutput()));
      const remains = session.output === undefined ? await readRemains(this.cluster, this.state) : undefined;
      return use(new AwsDeployment(this.cluster, session, io, remains));
    });
  }
}
