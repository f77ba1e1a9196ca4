import { existsSync } from "node:fs";
import { hasManagedPki, type Cluster } from "../cluster/cluster";
import { pkiLayout, type PkiLayout } from "../cluster/pki-layout";
import { labelOf, TRAITS } from "../cluster/traits";
import { CdktfEtcdError, ExternalError } from "../common/errors";
import { counted } from "../common/messages";
import type { Progress } from "../common/print";
import { DAY_MS, humanizeDuration } from "../common/time";
import { pkiAdvice } from "../pki/advice";
import type { PkiChange } from "../pki/issue";
import { loadCluster, type DefinitionOptions } from "./definition-file";
import { otherClustersHint } from "./not-deployed";

/**
 * Shortest certificate lifetime at which running `cdktf-etcd maintain` nightly renews certificates in time. Renewal is
 * due in the last third of the lifetime, so six days allow two attempts.
 */
const MIN_NIGHTLY_LIFETIME_MS = 6 * DAY_MS;

/**
 * Creates missing certificates in `pki/`, reissues expired or invalid ones, and fixes the file mode of keys. Does
 * nothing if the user provides the certificates, and leaves those of `clients` to {@link ensureClientCertificates}.
 *
 * @returns the paths of the changed certificates and keys; in a dry run, of those that would change
 * @throws {ExternalError} if the key of a CA is needed, but missing
 */
export async function ensureCertificates(
  cluster: Cluster,
  { dryRun = false }: { readonly dryRun?: boolean | undefined },
  { signal, onLine }: Progress,
): Promise<readonly string[]> {
  if (cluster.tls?.pkiFolder === undefined) return [];
  const { lifetimeMs = Infinity } = cluster.tls;
  if (lifetimeMs < MIN_NIGHTLY_LIFETIME_MS) {
    onLine(
      `warning: certificates expire after ${humanizeDuration(lifetimeMs)} (tls.lifetime), so a nightly \`maintain\` is not enough`,
    );
  }

  const { ensurePki, previewPki } = await import("../pki/issue.js");
  const { validatePki } = await import("../pki/validate.js");
  // An AWS cluster's `pki/` may be a partial copy without CA keys, as in CI. In this case, Terraform's plan reports any
  // missing file that it has to upload.
  if (isWithoutCaKeys(cluster) && validatePki(cluster).some(({ kind }) => kind === "missing")) return [];

  const changes = dryRun
    ? previewPki(cluster)
    : await ensurePki({ ...cluster, clients: undefined }, { signal });
  summarize(cluster, changes, dryRun).forEach(onLine);
  return changes
    .filter(({ kind }) => kind !== "kept")
    .map(({ kind, certFile }) => (kind === "restricted" ? certFile.replace(/\.crt$/, ".key") : certFile));
}

/**
 * Creates the missing certificates of `clients`, with their passwords. A failure is only a warning: it must not block a
 * repair, and the files of an existing user need not be on every machine that deploys. A new client then gets no user.
 *
 * @param options.names the clients to create them for. @default - all
 */
export async function ensureClientCertificates(
  cluster: Cluster,
  { dryRun = false, names }: { readonly dryRun?: boolean; readonly names?: readonly string[] },
  { signal, onLine }: Progress,
): Promise<void> {
  if (cluster.clients === undefined || !hasManagedPki(cluster) || names?.length === 0) return;
  const { missingClientLeaves } = await import("../pki/inventory.js");
  const { issueLeaves } = await import("../pki/issue.js");
  const { planPki } = await import("../pki/plan.js");

  const pki = planPki(cluster);
  const leaves = missingClientLeaves(pki).filter(({ owner }) => names?.includes(owner) ?? true);
  if (leaves.length === 0) return;

  const count = counted(leaves.length, "client certificate");
  const warn = (reason: string): void =>
    onLine(`warning: cannot create ${count}: ${reason}\n  ${pki.advice.init} on a machine with the CA keys`);
  if (lacksCaKey(pki.layout)) {
    warn(`${pki.layout.clientCa.keyFile} not found`);
    return;
  }

  try {
    if (!dryRun) await issueLeaves(pki, leaves, { signal });
  } catch (error) {
    if (!(error instanceof CdktfEtcdError)) throw error;
    warn(error.message);
    return;
  }
  onLine(`${dryRun ? "would create" : "created"} ${count} in ${pki.layout.folder}/clients`);
}

/** Whether the client CA exists, but its key is on a different machine. */
export const lacksCaKey = ({ clientCa }: PkiLayout): boolean =>
  existsSync(clientCa.certFile) && !existsSync(clientCa.keyFile);

/** Whether this is an AWS cluster whose CA certificates are in `pki/` without their private keys, as in CI. */
function isWithoutCaKeys({ name, target }: Cluster): boolean {
  const { clientCa, peerCa } = pkiLayout({ name, target });
  return (
    TRAITS[target].deploysWithoutKeys &&
    [clientCa, peerCa].every(({ certFile, keyFile }) => existsSync(certFile) && !existsSync(keyFile))
  );
}

/** Returns the lines to print about certificate changes: a count of the new ones, and a line for each changed one. */
function summarize({ target, tls }: Cluster, changes: readonly PkiChange[], dryRun: boolean): string[] {
  const verbs = dryRun
    ? { created: "would create", reissued: "would renew", restricted: "would restrict access to the key of" }
    : { created: "created", reissued: "renewed", restricted: "restricted access to the key of" };
  const lines: string[] = [];

  const created = changes.filter(({ kind }) => kind === "created").length;
  if (created > 0) {
    const needsBackup = !TRAITS[target].isOnThisMachine && !dryRun;
    const backup = needsBackup ? "; back up this folder: the CA keys cannot be recreated" : "";
    lines.push(`${verbs.created} ${counted(created, "certificate")} in ${tls?.pkiFolder ?? ""}${backup}`);
  }

  for (const { kind, certFile, reason } of changes) {
    if (kind === "created" || kind === "kept") continue;
    const why = reason === undefined ? "" : `: ${reason}`;
    lines.push(`${verbs[kind]} ${certFile}${why}`);
  }
  return lines;
}

/** Loads the cluster definition for a `pki` command, and prints which certificate folder the command will use. */
export async function loadForPki(options: DefinitionOptions, onLine: Progress["onLine"]): Promise<Cluster> {
  const cluster = await loadCluster(options);
  const folder = cluster.tls?.pkiFolder;
  if (folder !== undefined) onLine(`using ${folder} (${labelOf(cluster)})`);
  return cluster;
}

/**
 * Checks that the cluster's folder in `pki/` exists.
 *
 * @throws {ExternalError} if the folder is missing, and cdktf-etcd manages the cluster's certificates
 */
export function requirePkiFolder(cluster: Cluster): void {
  const folder = cluster.tls?.pkiFolder;
  if (folder === undefined || existsSync(folder)) return;

  const create = `if ${cluster.name} is deployed, copy its folder here; otherwise, ${pkiAdvice(cluster).init}`;
  throw new ExternalError(`${folder} does not exist`, {
    remedy: [...otherClustersHint(cluster, "pki list"), create].join("\n"),
  });
}
