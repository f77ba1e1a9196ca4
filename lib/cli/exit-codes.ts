/** Exit codes of all commands. Scripts depend on them: do not change the numbers. */
export const EXIT = {
  /** Success; for `verify`: the cluster is healthy. */
  ok: 0,
  /** The cluster is reachable, but unhealthy. */
  unhealthy: 1,
  /** The definition or the options are invalid, or a restore was refused as already done. No member was changed. */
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

/** Runs a command's `body`. If `body` resolves to a number, that becomes the exit code. */
export type Run = (body: (signal: AbortSignal) => Promise<number> | Promise<void>) => Promise<void>;
