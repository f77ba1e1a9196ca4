import { existsSync } from "node:fs";
import { type Cluster, TARGETS } from "../cluster/cluster";
import { pkiLayout } from "../cluster/pki-layout";
import { DefinitionError } from "../errors";
import { counted } from "../messages";
import type { PkiStep } from "../pki/issue";
import { printWarning } from "../print";
import { hasData, memberFolder } from "../targets/local/process/member-folder";
import { stateDirOf } from "../targets/local/cluster-record";
import { definitionFile, type DefinitionOptions, loadCluster } from "./definition-file";
import { clusterOn } from "./deployed";

interface EnsureOptions {
  readonly signal: AbortSignal;
  /** Prints a line. */
  readonly onLine: (line: string) => void;
}

/**
 * Creates missing certificates, and renews expired and unsuitable ones. Does nothing if the definition names its own
 * files, or if private keys are kept elsewhere: then the plan reports those that the deploy has to upload.
 *
 * @throws {ExternalError} if the key of a CA is needed, but missing
 */
export async function ensureCertificates(
  cluster: Cluster,
  options: DefinitionOptions,
  { signal, onLine }: EnsureOptions,
): Promise<void> {
  if (cluster.tls?.pkiFolder === undefined) return;
  const { ensurePki } = await import("../pki/issue.js");
  const { pkiMistakes } = await import("../pki/mistakes.js");
  if (isWithoutCaKeys(cluster) && pkiMistakes(cluster).some(({ kind }) => kind === "missing")) return;
  const steps = await ensurePki(await onAllTargets(cluster, options), { signal });
  summarize(cluster, steps).forEach(onLine);
  const { clientCa } = pkiLayout(cluster.name);
  if (
    steps.some(({ kind, certFile }) => kind === "created" && certFile === clientCa.certFile) &&
    cluster.members.some(({ name }) => hasData(memberFolder(stateDirOf(cluster.name), name)))
  )
    onLine(
      `warning: cluster ${cluster.name} gets new CAs, so its clients need new certificates. To keep the old ones, replace ${cluster.tls.pkiFolder} with your copy of the old folder, and run this command again.`,
    );
}

/** Whether there are only the certificates of the CAs, e.g. in CI. Local members need all keys on this machine. */
function isWithoutCaKeys({ name, target }: Cluster): boolean {
  const { clientCa, peerCa } = pkiLayout(name);
  return (
    target === "aws" &&
    [clientCa, peerCa].every(({ certFile, keyFile }) => existsSync(certFile) && !existsSync(keyFile))
  );
}

/**
 * The cluster on each of its targets. They share the certificates, so these need the names and addresses of all
 * targets.
 */
async function onAllTargets(cluster: Cluster, options: DefinitionOptions): Promise<Cluster[]> {
  const others = await Promise.all(
    TARGETS.filter((target) => target !== cluster.target).map((target) => clusterOn(target, options)),
  );
  return [
    cluster,
    ...others.filter(
      (other) => other !== undefined && other.name === cluster.name && other.tls?.pkiFolder !== undefined,
    ),
  ] as Cluster[];
}

/** One line for all new certificates, and one for each that was changed. */
function summarize({ target, tls }: Cluster, steps: readonly PkiStep[]): string[] {
  const created = steps.filter(({ kind }) => kind === "created").length;
  const backup = target === "local" ? "" : "; back up this folder: the CA keys cannot be recreated";
  return [
    ...(created === 0
      ? []
      : [`created ${counted(created, "certificate")} in ${tls?.pkiFolder ?? ""}${backup}`]),
    ...steps.flatMap(({ kind, certFile, reason }) => {
      const why = reason === undefined ? "" : `: ${reason}`;
      if (kind === "reissued") return [`renewed ${certFile}${why}`];
      return kind === "restricted" ? [`restricted access to the key of ${certFile}${why}`] : [];
    }),
  ];
}

/**
 * The cluster on each target that the definition can be deployed to, the selected one first.
 *
 * @throws {UsageError | DefinitionError} if it cannot be deployed to the selected target
 */
export async function loadForAllTargets(
  options: Pick<DefinitionOptions, "cluster">,
): Promise<readonly [Cluster, ...Cluster[]]> {
  const selected = await loadCluster(options, "local");
  const others: Cluster[] = [];
  for (const target of TARGETS.filter((known) => known !== selected.target)) {
    try {
      others.push(await loadCluster({ ...options, target }, target));
    } catch (error) {
      if (!(error instanceof DefinitionError)) throw error;
      // Without its section, the definition is not meant for a target. With errors in it, the user should know.
      if (!error.mistakes.some(({ path }) => path === target)) {
        printWarning({
          message: `${definitionFile(options)} has errors for the target ${target}; the certificates will not be valid for its members`,
        });
      }
    }
  }
  return [selected, ...others];
}
