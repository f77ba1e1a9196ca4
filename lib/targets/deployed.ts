/** What commands need from a target to use a cluster that is already deployed. */
import type { ResolveEtcdOptions } from "../binaries/resolve-etcd";
import type { Cluster } from "../cluster/cluster";
import type { ClusterOutputs } from "../cluster/outputs";
import type { Progress } from "../common/print";
import type { ClusterConnection } from "../verification";
import type { OpenOptions } from "./target";

export interface Tunnels {
  readonly connectTo: NonNullable<ClusterConnection["connectTo"]>;
  readonly tunnelFailure: NonNullable<ClusterConnection["tunnelFailure"]>;
  close(): Promise<void>;
}

export interface RouteOptions {
  /** Use tunnels even if the members can be reached directly. */
  readonly isForced: boolean;
  /** Options for connecting to the members directly, used to test whether tunnels are needed. */
  readonly connection: ClusterConnection;
  readonly signal: AbortSignal;
}

/**
 * The target-specific (AWS, SSH or local) functions for working with a cluster that is already deployed, such as
 * opening tunnels. No property is optional, so that a new target cannot forget one.
 */
export interface DeployedTarget {
  /**
   * Opens SSH or Session Manager tunnels to the members if needed, e.g. because none can be reached directly. The
   * caller must close the tunnels. Undefined for local clusters.
   */
  readonly route:
    ((outputs: ClusterOutputs, options: RouteOptions) => Promise<Tunnels | undefined>) | undefined;
  /**
   * Runs `use` while holding an AWS cluster's lock, so that no other command changes the cluster. Undefined for local
   * and SSH clusters, which cannot be locked without their definition (e.g. `cluster.yaml`).
   */
  readonly withLock:
    | (<T>(outputs: ClusterOutputs, options: OpenOptions, io: Progress, use: () => Promise<T>) => Promise<T>)
    | undefined;
  /** Returns the shell command that prints the console output of a member's EC2 instance. Defined only for AWS. */
  readonly consoleCommand: ((outputs: ClusterOutputs, memberName: string) => string) | undefined;
  /**
   * Returns the path and version of a local cluster's etcd binary, so that the caller can find a matching etcdctl or
   * etcdutl. Returns `{}` for AWS and SSH clusters.
   */
  readonly installedEtcd: (cluster: Cluster) => Pick<ResolveEtcdOptions, "path" | "members">;
  /** Returns a local cluster's backup folder. This property is undefined for the SSH and AWS targets. */
  readonly backupFolder: ((clusterName: string) => string) | undefined;
}
