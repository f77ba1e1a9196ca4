/** Exit codes of all commands. Scripts depend on them: do not change the numbers. */
export const EXIT = {
  /** Success; for `verify`: the cluster is healthy. */
  ok: 0,
  /** The cluster is unhealthy, a member does not respond, or a task of `maintain` failed. */
  unhealthy: 1,
  /** The command was refused, e.g. because the cluster definition or an option is invalid. */
  usage: 2,
  /** No endpoint is reachable from this machine. */
  unreachable: 3,
  /** Something outside cdktf-etcd failed, e.g. Terraform, a download or a disk, or a port is in use. */
  external: 4,
  /** A bug in cdktf-etcd. */
  bug: 70,
  /** The command was interrupted, e.g. by Ctrl-C. */
  interrupted: 130,
} as const;

export type ExitCode = (typeof EXIT)[keyof typeof EXIT];

/** A function that runs the implementation (`body`) of a CLI command. A number from `body` becomes the exit code. */
export type Run = (body: (signal: AbortSignal) => Promise<number> | Promise<void>) => Promise<void>;
