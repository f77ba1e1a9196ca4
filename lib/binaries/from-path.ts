import { resolve } from "node:path";
import { ExternalError } from "../common/errors";
import { findOnPath } from "../common/run-program";
import {
  readRelease,
  releaseMismatch,
  type EtcdSearch,
  type FoundEtcd,
  type ReleaseAnswer,
  type SourceAnswer,
} from "./etcd-source";
import { hasDifferentChecksum } from "./from-cache";

/** Returns the first matching etcd in PATH. */
export async function fromPath(search: EtcdSearch): Promise<SourceAnswer> {
  const misses: string[] = [];
  for (const etcd of findOnPath("etcd")) {
    const answer = await readRelease(etcd, search.signal);
    const problem = answer.problem ?? releaseMismatch(answer.release, search.release);
    if (problem !== undefined) {
      misses.push(`PATH: ${etcd} ${problem}`);
      continue;
    }
    const release = answer.release!;
    return {
      found: { etcd, release, origin: "path", detail: `etcd ${release} from PATH: ${etcd}` },
      misses,
    };
  }
  return { misses: misses.length > 0 ? misses : ["PATH: etcd not found"] };
}

/** Returns the etcd that the members already run. */
export async function fromMembers(search: EtcdSearch): Promise<SourceAnswer> {
  const { memberEtcd: etcd, memberRelease } = search;
  if (etcd === undefined) return { misses: [] };
  if (hasDifferentChecksum(etcd, search))
    return { misses: [`members: ${etcd} is from a tarball with a different checksum`] };
  const answer: ReleaseAnswer =
    memberRelease === undefined ? await readRelease(etcd, search.signal) : { release: memberRelease };
  const problem = answer.problem ?? releaseMismatch(answer.release, search.release);
  if (problem !== undefined) return { misses: [`members: ${etcd} ${problem}`] };
  const release = answer.release!;
  return {
    found: {
      etcd,
      release,
      origin: "members",
      detail: `etcd ${release}, already used by the members: ${etcd}`,
    },
    misses: [],
  };
}

/**
 * Returns the etcd of `local.etcdPath`.
 *
 * @throws ExternalError if it does not match. Other sources are not tried.
 */
export async function givenEtcd(path: string, search: EtcdSearch): Promise<FoundEtcd> {
  const etcd = resolve(path);
  const answer = await readRelease(etcd, search.signal);
  const problem = answer.problem ?? releaseMismatch(answer.release, search.release);
  if (problem !== undefined) {
    throw new ExternalError(`local.etcdPath: ${etcd} ${problem}`, {
      remedy: "use another path, or remove local.etcdPath to find or download etcd automatically",
    });
  }
  const release = answer.release!;
  return {
    etcd,
    release,
    origin: "given",
    detail: `etcd ${release} from local.etcdPath: ${etcd}`,
  };
}
