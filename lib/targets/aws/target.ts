import type { App, TerraformStack } from "cdktf";
import type { BackupStore } from "../../backups/backup";
import { findTools, type EtcdTools } from "../../binaries/tools";
import type { AwsCluster } from "../../cluster/cluster";
import { renderMemberFiles, renderUserData } from "../../rendering/user-data";
import type { StateLocation } from "../../terraform/state";
import type { Deployment, DeploymentTarget, MemberFile, OpenOptions } from "../target";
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

  findTools(signal: AbortSignal): Promise<EtcdTools> {
    return findTools(this.cluster.etcd, signal);
  }

  withBackups<T>(options: OpenOptions, use: (store: BackupStore) => Promise<T>): Promise<T> {
    return this.open("read", options, (deployment) => use(deployment.backups()));
  }

  async open<T>(
    mode: "read" | "change",
    options: OpenOptions,
    use: (deployment: Deployment) => Promise<T>,
  ): Promise<T> {
    const { AwsDeployment } = await import("./deployment.js");
    const { AwsSession } = await import("./session.js");
    return AwsSession.with(options, async (session) => {
      await session.open(mode, options.deployed ?? (await this.state.readOutput()));
      return use(new AwsDeployment(this.cluster, session, options));
    });
  }
}
