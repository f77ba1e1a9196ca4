import { readFileSync } from "node:fs";
import type { SshCluster } from "../../cluster/cluster";
import { outputsOf } from "../../cluster/outputs";
import { UsageError } from "../../errors";
import { renderSshFiles } from "../../rendering/user-data";
import type { StateLocation } from "../../terraform/state";
import { stateDirOf } from "../local/cluster-record";
import type { DeploymentTarget, MemberFile } from "../target";

/** This computer's copy of the record on the machines. */
export const localRecordFile = (clusterName: string): string => `${stateDirOf(clusterName)}.ssh.json`;

/** The machines in this computer's copy of the record, not validated; undefined if it cannot be read. */
export function recordedMachines(clusterName: string): unknown {
  try {
    return (JSON.parse(readFileSync(localRecordFile(clusterName), "utf8")) as { machines: unknown }).machines;
  } catch {
    return undefined;
  }
}

export class SshTarget implements DeploymentTarget {
  readonly location = "over SSH";
  readonly state: StateLocation;

  constructor(private readonly cluster: SshCluster) {
    // The definition has all addresses, so commands work in any checkout.
    this.state = {
      name: cluster.members.map(({ address }) => address).join(", "),
      isRemote: true,
      readOutput: () => Promise.resolve(outputsOf(cluster)),
    };
  }

  addStack(): never {
    throw new UsageError("the target ssh does not use Terraform", {
      remedy: "run `cdktf-etcd up --target ssh`",
    });
  }

  memberFiles(name: string): MemberFile[] {
    return this.cluster.members.flatMap((member) =>
      member.name === name ? renderSshFiles(this.cluster, member) : [],
    );
  }
}
