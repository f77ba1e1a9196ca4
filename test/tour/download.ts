/** Fills the cache. It is a separate program, so that one PID namespace contains pip, apt and their child processes. */
import { pythonWithMoto } from "../support/aws/python";
import { PROVIDER_VERSION, providerFolder } from "../support/aws-provider";
import { etcdOfUp, linkPrograms, QUICK_ETCD_VARIABLE } from "../support/etcd";
import { rootFileSystem } from "../support/lab/image/root-file-system";
import { EXIT_REPORTED, reportError } from "./report";

const PROGRESS_MS = 15_000;

const DOWNLOADS = {
  "the AWS provider": () => providerFolder(PROVIDER_VERSION),
  moto: pythonWithMoto,
  "Debian 13": rootFileSystem,
  etcd: async () => linkPrograms(await etcdOfUp(), process.env[QUICK_ETCD_VARIABLE]!),
};

const pending = new Set(Object.keys(DOWNLOADS));
console.log("downloading what is not in the cache");
setInterval(() => {
  console.log(`  ${Math.round(process.uptime())} s: waiting for ${[...pending].join(", ")}`);
}, PROGRESS_MS).unref();

for (const [name, download] of Object.entries(DOWNLOADS)) {
  download().then(
    () => pending.delete(name),
    (error: unknown) => {
      reportError(error);
      process.exit(EXIT_REPORTED);
    },
  );
}
