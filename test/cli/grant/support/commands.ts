/** Runs `grant`, and the commands that it advises, against real etcd. */
import { execFile } from "node:child_process";
import { dirname } from "node:path";
import { promisify } from "node:util";
import { defaultEtcd } from "../../../support/etcd";
import { cli, type InProcessResult } from "../../../support/in-process";
import type { RawCluster } from "../../../support/raw-cluster";

export const DENIED = "permission denied";
/** The machine that runs the tests may be busy. */
export const LONG_TIMEOUT = ["--call-timeout", "20s"];

/** The commands in a remedy, for etcdctl itself. */
export const remedyLines = (stderr: string): string[] =>
  [...stderr.matchAll(/^ +cdktf-etcd (etcdctl .+)$/gm)].map(([, line = ""]) => line);

export async function runInShell(lines: readonly string[]): Promise<void> {
  const { etcdctl } = await defaultEtcd();
  const env = { PATH: `${dirname(etcdctl)}:${process.env["PATH"]}` };
  for (const line of lines) await promisify(execFile)("sh", ["-c", line], { env });
}

/** Runs a command with a client certificate for `name`. */
export async function cliAs(cluster: RawCluster, name: string, ...args: string[]): Promise<InProcessResult> {
  const { clientAuthority } = cluster.secrets!;
  const { certFile, keyFile } = await clientAuthority.issue(name);
  const tls = ["--cacert", clientAuthority.caFile, "--cert", certFile, "--key", keyFile];
  return cli(...args, "--endpoints", cluster.endpoints.join(","), ...tls, ...LONG_TIMEOUT);
}

/** Runs etcdctl with a client certificate for `name`. */
export async function etcdctlAs(cluster: RawCluster, name: string, ...args: string[]): Promise<string> {
  return cluster.etcdctl(args, await cluster.secrets!.clientAuthority.issue(name));
}
