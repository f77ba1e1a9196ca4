/** Fragmented databases with a lease that could expire while a member is defragmented. */
import { spawn } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { onTestFinished, vi } from "vitest";
import { ClusterClient, type MemberClient, type TlsOptions } from "../../../lib/client";
import { getStatus } from "../../../lib/client/member-status";
import { CliProject } from "../../support/cli";
import { fill } from "../../support/fill";
import { WAIT } from "../../support/timeouts";

/** With this much data in use, leases are safe from about 6 s. */
const IN_USE_MB = 190;
const SHORT_SECONDS = 5;
export const RISK = /a lease of 5 s could expire while a member copies \d+ MB, which would delete its keys/;

export function connectTo(endpoints: readonly string[], tls: TlsOptions | undefined): MemberClient {
  const client = ClusterClient.open({ endpoints, tls, callTimeoutMs: 120_000 });
  onTestFinished(() => client.close());
  return client.all[0]!;
}

/** Leaves `inUseMb` in use, and `freeMb` of free pages. */
export async function fragment(member: MemberClient, freeMb: number, inUseMb = IN_USE_MB): Promise<void> {
  await fill(member, inUseMb * 125, 7500);
  const put = (bytes: number) =>
    member.call(({ kv }, call) => kv.put({ key: Buffer.from("large"), value: Buffer.alloc(bytes) }, call));
  for (let count = 0; count < freeMb; count += 1) await put(1e6);
  const { revision } = (await put(1)).header;
  await member.call(({ kv }, call) => kv.compact({ revision, physical: true }, call));

  // etcd frees the pages with later commits.
  await vi.waitUntil(async () => {
    await put(1);
    const { dbSizeBytes, dbSizeInUseBytes = dbSizeBytes } = await getStatus(member);
    return dbSizeBytes - dbSizeInUseBytes > 0.95e6 * freeMb;
  }, WAIT);
}

export async function grant(member: MemberClient, TTL: number): Promise<string> {
  return (await member.call(({ leaseClient }, call) => leaseClient.leaseGrant({ TTL }, call))).ID;
}

/** Writes a key with a short lease, which etcdctl renews. Returns two ways to end the lease. */
export async function holdKey(member: MemberClient, etcdctl: string, env: NodeJS.ProcessEnv) {
  const ID = await grant(member, SHORT_SECONDS);
  const args = ["lease", "keep-alive", BigInt(ID).toString(16), `--endpoints=${member.endpoint.url}`];
  const renewer = spawn(etcdctl, args, { env, stdio: "ignore" });
  onTestFinished(() => void renewer.kill());
  await member.call(({ kv }, call) => kv.put({ key: Buffer.from(`/leased/${ID}`), lease: ID }, call));
  return {
    revoke: () => member.call(({ leaseClient }, call) => leaseClient.leaseRevoke({ ID }, call)),
    stopRenewing: () => void renewer.kill(),
  };
}

/** Connects to a member of a local cluster as the operator, and returns that login as variables for etcdctl too. */
export function connectToProject(project: CliProject, index: number) {
  const pki = (file: string): string => join(project.folder, "pki/e2e.local", file);
  const [ca, cert, key] = [pki("client-ca.crt"), pki("clients/operator.crt"), pki("clients/operator.key")];
  const tls = { ca: readFileSync(ca), cert: readFileSync(cert), key: readFileSync(key) };
  const member = connectTo(project.endpoints(index + 1).slice(index), tls);
  return { member, env: { ETCDCTL_CACERT: ca, ETCDCTL_CERT: cert, ETCDCTL_KEY: key } };
}

/** Starts a local cluster with TLS and authentication, fragments it, and holds a key with a short lease. */
export async function localCluster(members: number, freeMb: number, quotaBackendBytes?: string) {
  const project = await CliProject.create({ members, etcd: { settings: { quotaBackendBytes } } });
  await project.succeeds("up");
  const { member, env } = connectToProject(project, 0);

  await fragment(member, freeMb);
  await holdKey(member, project.etcd.etcdctl, env);
  return { project, member };
}

export const commandsIn = (text: string): string[][] =>
  [...text.matchAll(/`cdktf-etcd ([^`]+)`/g)].map(([, command = ""]) => command.split(" "));
