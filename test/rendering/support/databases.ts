import { join } from "node:path";
import { defaultEtcd } from "../../support/etcd";
import { RawCluster } from "../../support/raw-cluster";

/** The revisions of the databases from {@link saveDatabases}. Both start at 1, and each change adds 1. */
export const REVISIONS = { keys: "2", users: "4" };

/** Saves two databases of a real etcd with the same key and user. Only one of them has authentication enabled. */
export async function saveDatabases(folder: string): Promise<Record<"open" | "withAuth", string>> {
  const files = { open: join(folder, "open.db"), withAuth: join(folder, "with-auth.db") };
  const cluster = await RawCluster.start({ size: 1, binaries: await defaultEtcd() });
  try {
    for (const line of ["put a 1", "user add root:secret", "role add root", "user grant-role root root"]) {
      await cluster.etcdctl(line.split(" "));
    }
    await cluster.etcdctl(["snapshot", "save", files.open]);
    await cluster.etcdctl(["auth", "enable"]);
    await cluster.etcdctl(["--user=root:secret", "snapshot", "save", files.withAuth]);
  } finally {
    await cluster.stop();
  }
  return files;
}
