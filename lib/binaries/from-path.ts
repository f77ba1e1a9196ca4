import { resolve } from "node:path";
import { ExternalError } from "../common/errors";
import { findOnPath } from "../common/run-program";
import {
  foundEtcd,
  matchingRelease,
  type EtcdSearch,
  type FoundEtcd,
  type SourceAnswer,
} from "./etcd-source";
import { hasDifferentChecksum } from "./from-cache";

/** Finds the first etcd binary in PATH that has the requested release. */
export async function fromPath(search: EtcdSearch): Promise<SourceAnswer> {
  const misses: string[] = [];
  for (const etcd of findOnPath("etcd")) {
    const { release, problem } = await matchingRelease(etcd, search);
    if (release !== undefined) return { found: foundEtcd(etcd, release, "path", "PATH"), misses };
    misses.push(`PATH: ${etcd} ${problem}`);
  }
  return misses.length > 0 ? { misses } : { misses: ["PATH: etcd not found"], isQuiet: true };
}

/** Returns the etcd binary that the members already use, if it matches the requested release and checksum. */
export async function fromMembers(search: EtcdSearch): Promise<SourceAnswer> {
  const { etcd, knownRelease } = search.members ?? {};
  if (etcd === undefined) return { misses: [] };
  if (hasDifferentChecksum(etcd, search)) {
    return { misses: [`members: ${etcd} is from a tarball with a different checksum`] };
  }

  const { release, problem } = await matchingRelease(etcd, search, knownRelease);
  if (release === undefined) return { misses: [`members: ${etcd} ${problem}`] };
  const detail = `etcd ${release}, already used by the members: ${etcd}`;
  return { found: { etcd, release, origin: "members", detail }, misses: [] };
}

/**
 * Checks and returns the etcd binary that `local.etcdPath` in the definition names.
 *
 * @throws ExternalError if the binary does not run or has the wrong release. There is no fallback.
 */
export async function givenEtcd(path: string, search: EtcdSearch): Promise<FoundEtcd> {
  const etcd = resolve(path);
  const { release, problem } = await matchingRelease(etcd, search);
  if (release !== undefined) return foundEtcd(etcd, release, "given", "local.etcdPath");
  throw new ExternalError(`local.etcdPath: ${etcd} ${problem}`, {
    remedy: "use another path, or remove local.etcdPath to find or download etcd automatically",
  });
}
