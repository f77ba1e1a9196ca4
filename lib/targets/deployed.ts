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

/** A target's support for using a deployed cluster. No property is optional, so a new target must decide on each. */
export interface DeployedTarget {
  /**
   * Opens tunnels if no member can be reached directly. The caller must close them. Undefined if the target has no
   * tunnels.
   */
  readonly route:
    ((outputs: ClusterOutputs, options: RouteOptions) => Promise<Tunnels | undefined>) | undefined;
  /** Runs `use` while holding the cluster's lock. Undefined if the target needs the definition to take the lock. */
  readonly withLock:
    | (<T>(outputs: ClusterOutputs, options: OpenOptions, io: Progress, use: () => Promise<T>) => Promise<T>)
    | undefined;
  /** Returns a command that shows why a member did not start. Undefined if the machines have no console. */
  readonly consoleCommand: ((outputs: ClusterOutputs, memberName: string) => string) | undefined;
  /** Returns where the members' etcd binary is on this machine, so that the matching etcdctl and etcdutl are used. */
  readonly installedEtcd: (cluster: Cluster) => Pick<ResolveEtcdOptions, "path" | "members">;
  /** Returns the folder with the cluster's backups. Undefined if they are not on this machine. */
  readonly backupFolder: ((clusterName: string) => string) | undefined;
}
