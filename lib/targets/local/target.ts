import type { App, TerraformStack } from "cdktf";
import { existsSync } from "node:fs";
import { dirname } from "node:path";
import { summarizeConsent } from "../../access/client-words";
import type { ClientChange } from "../../access/compare-clients";
import { isAuthEnabled } from "../../access/users";
import { readWatchMark } from "../../access/watch-mark";
import type { BackupStore } from "../../backups/backup";
import { refuseEmptyCluster } from "../../backups/empty-cluster";
import type { EtcdTools } from "../../binaries/tools";
import { compareForDeploy } from "../../users/compare-for-deploy";
import { votersOf } from "../../changes/cluster-state";
import { planSteps } from "../../changes/compare";
import { settle } from "../../client";
import { stateFileName, type LocalCluster } from "../../cluster/cluster";
import { DEFAULT_RELEASE } from "../../cluster/etcd-release";
import { CdktfEtcdError } from "../../common/errors";
import { protectFolder } from "../../common/private-folder";
import { stateDirOf } from "../../project/folders";
import type { Io } from "../../project/io";
import { outputsFile, readLocalRecord, readOutputs } from "../../project/local-record";
import { selectMembers } from "../../project/options";
import { withAbsoluteTls } from "../../project/trust";
import { renderEnvFile } from "../../rendering/env-file";
import type { StateLocation } from "../../terraform/state";
import type { Deployment, DeploymentTarget, LogRequest, MemberFile, MemberLog, OpenOptions } from "../target";
import { LocalBackupStore, readRestore } from "./backups";
import { withClusterLock } from "./cluster-lock";
import { currentEtcd } from "./current-etcd";
import { LocalDeployment } from "./deployment";
import { findEtcd, findLocalTools } from "./find-etcd";
import { readLog } from "./logs";
import { LocalMachines } from "./machines";
import { hasNoData } from "./no-data";
import { memberFolder } from "./process/member-folder";
import { refuseTakenEndpoints } from "./process/ports";
import { readRecords } from "./process/record";

export class LocalTarget implements DeploymentTarget {
  readonly state: StateLocation;
  private readonly stateDir: string;

  constructor(private readonly cluster: LocalCluster) {
    this.stateDir = stateDirOf(cluster.name);
    this.state = {
      name: outputsFile(this.stateDir),
      isRemote: false,
      readOutput: () => this.readOutput(),
    };
  }

  private async readOutput(): Promise<unknown> {
    const { stateDir } = this;
    await refuseTakenEndpoints(stateDir);
    const outputs = readOutputs(stateDir);
    // The usual advice for a cluster that is not deployed is `up`.
    if (outputs === undefined && hasNoData(stateDir)) {
      await refuseEmptyCluster(new LocalBackupStore(stateDir), readRestore(stateDir));
    }
    return outputs;
  }

  open<T>(
    mode: "read" | "change",
    options: OpenOptions,
    io: Io,
    use: (deployment: Deployment) => Promise<T>,
  ): Promise<T> {
    // The records in it name the etcd to run.
    protectFolder(dirname(this.stateDir));
    const run = (): Promise<T> => use(new LocalDeployment(this.cluster, options, io));
    return mode === "read" ? run() : withClusterLock(this.stateDir, run);
  }

  withBackups<T>(_options: OpenOptions, _io: Io, use: (store: BackupStore) => Promise<T>): Promise<T> {
    return use(new LocalBackupStore(this.stateDir));
  }

  logs(request: LogRequest): Promise<MemberLog[]> {
    const { member } = request;
    // A member that has left the definition keeps its log.
    const names =
      member !== undefined && readRecords(this.stateDir).has(member)
        ? [member]
        : selectMembers(this.cluster, member === undefined ? "all" : [member]);
    return Promise.resolve(
      names.map((name) => ({ name, chunks: readLog(memberFolder(this.stateDir, name).logFile, request) })),
    );
  }

  findTools(signal: AbortSignal): Promise<EtcdTools> {
    return findLocalTools(this.cluster, signal);
  }

  async addStack(app: App): Promise<TerraformStack> {
    // The records in it name the etcd to run.
    protectFolder(dirname(this.stateDir));
    const { LocalStack } = await import("./local-stack.js");
    return new LocalStack(app, this.cluster, await this.trigger());
  }

  /**
   * Returns the `triggers_replace` value that decides whether Terraform runs `cdktf-etcd up` again. If it would have
   * nothing to do, the previous value is returned, so that Terraform's plan is empty.
   */
  private async trigger(): Promise<string> {
    const { cluster, stateDir } = this;
    const last = readLocalRecord(stateDir)?.trigger;
    const { hasWork, changes = [] } = last === undefined ? { hasWork: true } : await this.findWork();
    if (last !== undefined && !hasWork) return last;

    const stamp = existsSync(stateFileName(cluster)) ? new Date().toISOString() : "first deploy";
    // The plan compares the entries with Terraform's state, which knows nothing of `up`, or of changes by hand.
    return [stamp, ...summarizeConsent(changes)].join("; ");
  }

  /** Returns whether `up` has something to do, and what it would do to the clients. */
  private async findWork(): Promise<{ hasWork: boolean; changes?: readonly ClientChange[] }> {
    const { cluster, stateDir } = this;
    const { signal } = new AbortController();
    try {
      const etcd = await findEtcd(cluster, { current: currentEtcd(cluster, stateDir), offline: true });
      const machines = new LocalMachines(cluster, { etcd }, { signal, onLine: () => undefined });
      const state = await machines.look();
      const hasSteps = planSteps(state).length > 0;
      if (!state.hasQuorum) return { hasWork: hasSteps };

      return await machines.etcd.withClient(votersOf(state.listed), async (client) => {
        const { member, value: isEnabled } = await client.hedged(isAuthEnabled);
        if (!isEnabled && cluster.auth === true) return { hasWork: true };

        const { differs, changes } = await compareForDeploy(member, cluster);
        const mark = await settle(readWatchMark(member));
        return {
          hasWork: hasSteps || differs || (mark.ok && mark.value?.isObsolete === false),
          changes,
        };
      });
    } catch (error) {
      // `up` reports it.
      if (error instanceof CdktfEtcdError) return { hasWork: true };
      throw error;
    }
  }

  /** Renders the member's `etcd.env` file. Assumes the default etcd release if the cluster definition sets none. */
  memberFiles(name: string): MemberFile[] {
    const { cluster, stateDir } = this;
    const { release = DEFAULT_RELEASE } = cluster.etcd;
    const { envFile, dataDir } = memberFolder(stateDir, name);
    return cluster.members
      .filter((member) => member.name === name)
      .map((member) => ({
        path: envFile,
        content: renderEnvFile(withAbsoluteTls(cluster), member, { release, dataDir }),
      }));
  }
}
