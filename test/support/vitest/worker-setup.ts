/** Runs before each test file. Quick tests share a worker, so it may run several times in one process. */
import { existsSync, readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { afterAll } from "vitest";

declare module "vitest" {
  interface TaskMeta {
    /** The processor time of a file, for time-reporter.mts. */
    cpuMs?: number;
  }
}

// Without this, a worker would continue with its tests after the main process was killed.
if (!process.listeners("disconnect").some(({ name }) => name === "exitWithMainProcess"))
  process.on("disconnect", function exitWithMainProcess() {
    process.exit(1);
  });

// The user's shell may be set up for a real cluster, which tests must not use.
for (const name of Object.keys(process.env))
  if (/^(ETCD_|ETCDCTL_|CDKTF_ETCD_CLUSTER$)/.test(name)) Reflect.deleteProperty(process.env, name);

// With this variable, each start of Node takes 0.1 s longer. Only drills download with Node in a child process.
if (process.env["DRILLS"] !== "all") delete process.env["NODE_EXTRA_CA_CERTS"];

// CDKTF takes a stack trace for each token, and vitest maps every frame, which is more than half of a synthesis.
// The traces only appear in CDKTF's own errors.
const traces = createRequire(__filename)("cdktf/lib/tokens/private/stack-trace") as object;
Object.assign(traces, { captureStackTrace: () => [] });

if (existsSync("/proc/self/stat")) {
  const before = cpuMs();
  // vitest requires a pattern here.
  afterAll(({}, file) => void (file.meta.cpuMs = cpuMs() - before));
}

/** Includes child processes that have exited, but not daemons such as deployed members: proc_pid_stat(5). */
function cpuMs(): number {
  const fields = readFileSync("/proc/self/stat", "utf8")
    .replace(/^.*\) /s, "")
    .split(" ");
  return fields.slice(11, 15).reduce((sum, ticks) => sum + 10 * Number(ticks), 0);
}
