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
  /** The direct way to the members. */
  readonly connection: ClusterConnection;
  readonly signal: AbortSignal;
}

/** Every target sets every property, so that a new target decides on each. */
export interface DeployedTarget {
  /** Opens tunnels if no member can be reached directly. The caller must close them. Undefined without tunnels. */
  readonly route:
    ((outputs: ClusterOutputs, options: RouteOptions) => Promise<Tunnels | undefined>) | undefined;
  /** Holds the cluster's lock without its definition. Undefined if the outputs are not enough for that. */
  readonly withLock:
    | (<T>(outputs: ClusterOutputs, options: OpenOptions, io: Progress, use: () => Promise<T>) => Promise<T>)
    | undefined;
  /** A command that shows why a member did not start. Undefined if the machines have no console. */
  readonly consoleCommand: ((outputs: ClusterOutputs, memberName: string) => string) | undefined;
  /** Where the members' own etcd is on this machine, so that its etcdctl and etcdutl are used. */
  readonly installedEtcd: (cluster: Cluster) => Pick<ResolveEtcdOptions, "path" | "members">;
  /** Where the backups are, if they are on this machine. */
  readonly backupFolder: ((clusterName: string) => string) | undefined;
}
