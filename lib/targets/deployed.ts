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
  /** The connection to the members without tunnels. */
  readonly connection: ClusterConnection;
  readonly signal: AbortSignal;
}

/**
 * The target-specific (AWS, SSH or local) functions for working with a cluster that is already deployed, such as
 * opening tunnels. No property is optional, so that a new target cannot forget one.
 */
export interface DeployedTarget {
  /**
   * Opens tunnels if no member can be reached directly. The caller must close them. Undefined if the target has no
   * tunnels.
   */
  readonly route:
    ((outputs: ClusterOutputs, options: RouteOptions) => Promise<Tunnels | undefined>) | undefined;
  /**
   * Runs `use` while holding the cluster's lock. Undefined for the local and SSH targets, which cannot take the lock
   * from `outputs` alone.
   */
  readonly withLock:
    | (<T>(outputs: ClusterOutputs, options: OpenOptions, io: Progress, use: () => Promise<T>) => Promise<T>)
    | undefined;
  /** Returns a command that shows why a member did not start. Undefined if the machines have no console. */
  readonly consoleCommand: ((outputs: ClusterOutputs, memberName: string) => string) | undefined;
  /** Returns where a local cluster's etcd binary is, to find the matching etcdctl and etcdutl. Empty if remote. */
  readonly installedEtcd: (cluster: Cluster) => Pick<ResolveEtcdOptions, "path" | "members">;
  /** Returns the folder with the cluster's backups. Undefined if they are not on this machine. */
  readonly backupFolder: ((clusterName: string) => string) | undefined;
}
