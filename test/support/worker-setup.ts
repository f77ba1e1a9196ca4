/** Runs before each test file. Quick tests share a worker, so it may run several times in one process. */

// Without this, a worker would continue with its tests after the main process was killed.
if (!process.listeners("disconnect").some(({ name }) => name === "exitWithMainProcess"))
  process.on("disconnect", function exitWithMainProcess() {
    process.exit(1);
  });

// The user's shell may be set up for a real cluster, which tests must not use.
for (const name of Object.keys(process.env))
  if (/^(ETCD_|ETCDCTL_|TARGET$|CLUSTER$)/.test(name)) Reflect.deleteProperty(process.env, name);
