/** The intended differences between the targets. Everything else is the same for all of them. */
import { failureTolerance, type ClusterIdentity, type Target } from "./cluster";

interface Traits {
  /** Where the cluster runs, as a phrase that follows its name in messages, e.g. "on AWS". */
  readonly location: string;
  /** Whether the members are processes on this machine, with loopback addresses and a local etcd binary. */
  readonly isOnThisMachine: boolean;
  /** Whether the members' CPU architecture is known from the cluster definition, e.g. from its EC2 instance type. */
  readonly definesArchitecture: boolean;
  /**
   * Whether the members are in a private network to which this machine may have no route. If so, a cluster that cannot
   * be reached is reported as "unreachable" instead of "unhealthy".
   */
  readonly hasPrivateNetwork: boolean;
  /** The `--via` value that forces connections to members through a tunnel: `ssh` or `ssm`. Undefined for `local`. */
  readonly via: string | undefined;
  /** Whether the target supports automatic hourly backups, which run on the members' machines. */
  readonly hasHourlyBackups: boolean;
  /** Whether members need their own etcd users when authentication is enabled, e.g. for their backup scripts. */
  readonly hasMemberUsers: boolean;
  /** Default `--timeout` for each step of `up` and `roll`, before extra time is added for the database's size. */
  readonly stepTimeoutMs: number;
  /** Default `--timeout` for `restore`, before extra time is added for the database's size. */
  readonly restoreTimeoutMs: number;
  /**
   * Whether commands like `up` and `roll` ask for confirmation, and refuse a change that interrupts service unless
   * `--allow-downtime` is passed.
   */
  readonly asks: boolean;
  /** Whether starting a stopped member, or the members of a new cluster, is harmless and needs no confirmation. */
  readonly startsWithoutAsking: boolean;
  /** Whether `cdktf-etcd roll` must follow `cdktf deploy` to apply some changes, such as replacing EC2 instances. */
  readonly rollFinishesDeploy: boolean;
  /** Whether each member's machine keeps its own backups, so that the user can pick a machine with `--machine`. */
  readonly hasBackupsPerMachine: boolean;
  /** Whether the health checks log in to the members' machines, for example to check their disks. */
  readonly inspectsMachines: boolean;
  /**
   * Whether a deploy can run on a machine that lacks the TLS private keys, e.g. in CI. True on AWS, where an earlier
   * deploy has stored the members' keys in S3.
   */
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
    inspectsMachines: false,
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
    inspectsMachines: true,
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
    inspectsMachines: false,
    deploysWithoutKeys: true,
    needsCdktf: true,
    isBilled: true,
  },
};

/** Returns a cluster's name and location for messages, e.g. `shop on AWS`. */
export const labelOf = ({ name, target }: ClusterIdentity): string => `${name} ${TRAITS[target].location}`;

/** Whether commands only restart a member of this cluster with `--allow-downtime`. */
export const restartNeedsDowntime = ({
  target,
  members,
}: {
  target: Target;
  members: readonly unknown[];
}): boolean => TRAITS[target].asks && failureTolerance(members.length) === 0;
