/** Exit codes of all commands. Scripts depend on them: do not change the numbers. */
export const EXIT = {
  /** Success; for `verify`: the cluster is healthy. */
  ok: 0,
  /** The cluster is reachable, but unhealthy. */
  unhealthy: 1,
  /** Invalid definition or options, or a repeated restore; no member was changed. */
  usage: 2,
  /** No endpoint is reachable from this machine. */
  unreachable: 3,
  /** Terraform, a download, a port, a disk or another program failed. */
  external: 4,
  /** A bug in cdktf-etcd. */
  bug: 70,
  /** Ctrl-C. */
  interrupted: 130,
} as const;

export type ExitCode = (typeof EXIT)[keyof typeof EXIT];

/** Runs the body of a command. It can resolve to an exit code: one of ours, or that of a program that it ran. */
export type Run = (body: (signal: AbortSignal) => Promise<number> | Promise<void>) => Promise<void>;
