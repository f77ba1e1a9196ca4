/** The etcd of existing local clusters, and the checks before a member is restarted. */
import { mkdirSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { afterEach, beforeEach, describe, expect, test, vi } from "vitest";
import type { ClusterDefinition } from "../../lib/cluster/definition";
import { CdktfEtcdError } from "../../lib/common/errors";
import { startTimeOf } from "../../lib/common/process-identity";
import { currentEtcd } from "../../lib/targets/local/current-etcd";
import { findEtcd } from "../../lib/targets/local/find-etcd";
import { memberFolder, type MemberFolder } from "../../lib/targets/local/process/member-folder";
import { writeRecord } from "../../lib/targets/local/process/record";
import { local } from "../support/definitions";
import { fakeEtcd } from "../support/fake-etcd";
import { temporaryFolder } from "../support/temporary-folder";

let folder: string;
let stateDir: string;
beforeEach(() => {
  folder = temporaryFolder("existing");
  stateDir = join(folder, "state");
  vi.stubEnv("CDKTF_ETCD_CACHE_DIR", join(folder, "cache"));
  onPath();
});
afterEach(() => {
  vi.unstubAllEnvs();
  rmSync(folder, { recursive: true });
});

const onPath = (...folders: string[]): void =>
  void vi.stubEnv("PATH", [...folders, "/usr/bin", "/bin"].join(":"));
/** Creates an etcd of this release in its own folder. */
const installed = (release: string): string => fakeEtcd(join(folder, `etcd-${release}`), release).etcd;

/** Creates a member whose data was last used by `release`. */
function member(name: string, release: string, state: "running" | "died" | "stopped"): MemberFolder {
  const own = memberFolder(stateDir, name);
  mkdirSync(join(own.dataDir, "member", "snap"), { recursive: true });
  const etcd = installed(release);
  writeFileSync(own.dataReleaseFile, `${release}\n${etcd}\n`);
  if (state === "stopped") return own;
  writeRecord(own, {
    member: name,
    // Not this process, which uses a port below.
    pid: process.ppid,
    startTime: state === "running" ? startTimeOf(process.ppid)! : "another",
    etcd,
    release,
    trust: "",
    startedAt: "2026-12-17T07:00:00.000Z",
    clientUrl: "http://127.0.0.1:20000",
    peerUrl: "http://127.0.0.1:20001",
    logOffset: 0,
  });
  return own;
}

const MEMBERS = ["etcd-0", "etcd-1", "etcd-2"];
const all = (release: string, state: "running" | "stopped"): MemberFolder[] =>
  MEMBERS.map((name) => member(name, release, state));
const current = (): ReturnType<typeof currentEtcd> => currentEtcd(local(), stateDir);
/** Returns the release that `up` would start. */
const next = async (definition: Partial<ClusterDefinition> = {}): Promise<string> =>
  (await findEtcd(local(definition), { current: current(), offline: true })).release;

describe("findEtcd without a pinned release", () => {
  test("restarts a member with the release of the running ones", async () => {
    member("etcd-0", "3.6.16", "died");
    for (const name of ["etcd-1", "etcd-2"]) member(name, "3.6.17", "running");
    onPath(dirname(installed("3.6.18")), dirname(installed("3.7.4")));
    expect(await next()).toBe("3.6.17");
  });

  test("keeps the oldest minor version of a stopped cluster, but can use a newer patch release", async () => {
    for (const [index, release] of ["3.6.17", "3.5.35", "3.6.17"].entries())
      member(MEMBERS[index]!, release, index === 2 ? "died" : "stopped");
    expect(current()).toMatchObject({ release: "3.5.35", running: "none" });
    // The binary of this release was deleted.
    rmSync(join(folder, "etcd-3.5.35"), { recursive: true });
    onPath(dirname(installed("3.7.4")), dirname(installed("3.5.36")));
    expect(await next()).toBe("3.5.36");
  });

  test("fails if the release was uninstalled", async () => {
    all("3.6.17", "running");
    rmSync(join(folder, "etcd-3.6.17"), { recursive: true });
    onPath(dirname(installed("3.7.4")));
    member("etcd-1", "3.7.4", "died");
    writeFileSync(memberFolder(stateDir, "etcd-1").dataReleaseFile, "3.6.17\n");
    await expect(next()).rejects.toThrow(
      /^etcd 3\.6\.17 not found \(the release that the members run\):\n.*members: \S+ does not run on this machine/s,
    );
  });

  test("can use any release for a new cluster", () => {
    expect(current()).toBeUndefined();
  });
});

describe("an existing cluster rejects", () => {
  const problem = async (definition: Partial<ClusterDefinition>): Promise<string | undefined> => {
    const cluster = local(definition);
    try {
      await findEtcd(cluster, { current: current(), offline: true });
      return undefined;
    } catch (error) {
      if (!(error instanceof CdktfEtcdError)) throw error;
      return `${error.message}\n${error.remedy}`;
    }
  };

  test("a release that cannot open the data or is not installed", async () => {
    all("3.6.17", "stopped");
    expect(await problem({ local: { etcdPath: installed("3.5.36") } })).toContain(
      "only a running cluster can return from etcd 3.6.17 to 3.5.36",
    );
    all("3.6.17", "running");
    expect(await problem({ local: { etcdPath: installed("3.5.36") } })).toBeUndefined();
    expect(await problem({ etcd: { release: "3.6.99" } })).toContain("etcd 3.6.99 not found");
    all("3.7.4", "running");
    expect(await problem({ etcd: { release: "3.5.36" } })).toMatch(
      /cannot return from etcd 3\.7\.4 to 3\.5\.36 directly\nreturn in steps: set etcd\.release to 3\.6\./,
    );
    all("3.6.17", "running");
    expect(await problem({})).toBeUndefined();
  });

  test("an upgrade that skips a minor version, or the last releases of one", async () => {
    const problemOf = async (release: string): Promise<string | undefined> => {
      all(release, "running");
      return problem({ etcd: { release: "3.7.4" } });
    };
    expect(await problemOf("3.5.36")).toMatch(
      /cannot be upgraded to 3\.7\.4 directly.*\nupgrade in steps: set etcd\.release to 3\.6\./,
    );
    expect(await problemOf("3.6.10")).toMatch(
      /cannot be upgraded to 3\.7\.4 directly: only etcd 3\.6\.11 or later .*to 3\.6\./s,
    );
  });
});
