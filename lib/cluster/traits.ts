/** The intended differences between the targets. Everything else is the same for all of them. */
import type { ClusterIdentity, Target } from "./cluster";

export interface Traits {
  /** Where the cluster runs, as a phrase that follows its name in messages, e.g. "on AWS". */
  readonly location: string;
  /** Whether the members are processes on this machine, with loopback addresses and the etcd that is installed. */
  readonly isOnThisMachine: boolean;
  /** Whether the definition decides the CPU architecture. If not, it is known only when the machines are checked. */
  readonly definesArchitecture: boolean;
  /** Whether this machine may be unable to reach healthy members, so that they are "unreachable", not "unhealthy". */
  readonly hasPrivateNetwork: boolean;
  /** The value of `--via` that forces the target's tunnels; undefined without tunnels. */
  readonly via: string | undefined;
  /** Whether the members take backups by themselves. */
  readonly hasHourlyBackups: boolean;
  /** Whether the members send requests themselves, for which they need users if authentication is enabled. */
  readonly hasMemberUsers: boolean;
  /** Default of `--timeout` for each step of `up` and `roll`, with an empty database. */
  readonly stepTimeoutMs: number;
  /** Default of `--timeout` for `restore`, with an empty database. */
  readonly restoreTimeoutMs: number;
  /** Whether commands ask before they change the cluster, and an outage needs `--allow-downtime`. */
  readonly asks: boolean;
  /** Whether starting a stopped member, or the members of a new cluster, is harmless and needs no confirmation. */
  readonly startsWithoutAsking: boolean;
  /** Whether `cdktf deploy` leaves steps out, which `roll` carries out when it is run without member names. */
  readonly rollFinishesDeploy: boolean;
  /** Whether each machine has its own backups, between which `--machine` chooses. */
  readonly hasBackupsPerMachine: boolean;
  /** Whether a deploy works without the private keys, e.g. in CI, because the members' copies stay in the bucket. */
  readonly deploysWithoutKeys: boolean;
  /** Whether a project must install CDKTF to deploy. */
  readonly needsCdktf: boolean;
  /** Whether a deploy creates resources that cost money. */
  readonly isBilled: boolean;
}

export const TRAITS: Readonly<Record<Target, Traits>> = {
  local: {
    location: "on this machine",
    isOnThisMachine: true,
    definesArchitecture: false,
    hasPrivateNetwork: false,
    via: undefined,
    // Nothing but etcd keeps running after `up`.
    hasHourlyBackups: false,
    hasMemberUsers: false,
    stepTimeoutMs: 60_000,
    restoreTimeoutMs: 120_000,
    // Local clusters are for development, and `cdktf deploy` runs `up` without a terminal.
    asks: false,
    startsWithoutAsking: true,
    rollFinishesDeploy: false,
    hasBackupsPerMachine: false,
    deploysWithoutKeys: false,
    needsCdktf: false,
    isBilled: false,
  },
  ssh: {
    location: "over SSH",
    isOnThisMachine: false,
    definesArchitecture: false,
    // Every machine that deploys has SSH access, and so it has tunnels.
    hasPrivateNetwork: false,
    via: "ssh",
    hasHourlyBackups: true,
    // Members take backups.
    hasMemberUsers: true,
    stepTimeoutMs: 60_000,
    restoreTimeoutMs: 600_000,
    asks: true,
    startsWithoutAsking: true,
    rollFinishesDeploy: false,
    hasBackupsPerMachine: true,
    deploysWithoutKeys: false,
    needsCdktf: false,
    isBilled: false,
  },
  aws: {
    location: "on AWS",
    isOnThisMachine: false,
    // It follows from the instance type.
    definesArchitecture: true,
    // A deploy needs only the AWS API, and Session Manager is optional.
    hasPrivateNetwork: true,
    via: "ssm",
    hasHourlyBackups: true,
    // Members take backups, and new members add themselves.
    hasMemberUsers: true,
    // A new instance boots, waits for its volume and downloads etcd.
    stepTimeoutMs: 600_000,
    restoreTimeoutMs: 600_000,
    asks: true,
    // A member may get a new instance for its start.
    startsWithoutAsking: false,
    // Terraform would replace all instances at the same time.
    rollFinishesDeploy: true,
    hasBackupsPerMachine: false,
    deploysWithoutKeys: true,
    needsCdktf: true,
    isBilled: true,
  },
};

/** Returns a cluster's name and location for messages, e.g. `shop on AWS`. */
export const labelOf = ({ name, target }: ClusterIdentity): string => `${name} ${TRAITS[target].location}`;
