/** The search of `maintain` for a newer patch. verification/patches.drills.ts also installs one. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { parse } from "yaml";
import { minorVersion, parseReleaseOrLine } from "../../lib/cluster/etcd-release";
import type { MaintenanceTask } from "../../lib/operations";
import { withClusterLock } from "../../lib/targets/local/cluster-lock";
import {
  checksumServer,
  checksumsOf,
  published,
  silent,
  type ChecksumAnswer,
} from "../support/checksum-server";
import { CliProject } from "../support/cli";

let project: CliProject;
beforeAll(async () => {
  project = await CliProject.createKept({ members: 1 });
  await project.succeeds("up");
});
afterAll(() => project?.dispose());

/** Returns the patch that is `steps` later than the cluster's release. */
function later(steps: number): string {
  const { release } = project.etcd;
  return `${minorVersion(release)}.${parseReleaseOrLine(release).patch + steps}`;
}

/** Pins the cluster's release, with a mirror that gives these answers. */
async function useMirror(answers: Readonly<Record<string, ChecksumAnswer>>) {
  const mirror = await checksumServer(answers);
  await project.define({ members: 1, etcd: { release: project.etcd.release, downloadBaseUrl: mirror.url } });
  return mirror;
}

/** Returns only the search, because the verification has warnings of its own on a busy machine. */
async function strictSearch(): Promise<MaintenanceTask | undefined> {
  const { stdout } = await project.run(["maintain", "--strict", "--output", "json"]);
  return (JSON.parse(stdout) as MaintenanceTask[]).find(({ task }) => task === "etcd patches");
}

test("maintain: prints the lines for a newer patch, names the mirror, and changes nothing", async () => {
  const release = later(3);
  const { url } = await useMirror({ [later(1)]: published, [release]: published });
  const observe = () => [readFileSync(join(project.folder, "cluster.yaml"), "utf8"), project.pids()];
  const before = observe();

  const output = await project.succeeds("maintain");

  expect(output).toContain(
    `etcd patches     ok       found the newer ${release}\n  warning: etcd ${release} is available`,
  );
  expect(output).toContain(
    `from the mirror ${url}: first compare them with https://github.com/etcd-io/etcd/releases/download/v${release}/SHA256SUMS`,
  );
  const lines = /^ +etcd:\n(?: +.*\n)+/m.exec(output)?.[0] ?? "";
  expect(parse(lines)).toEqual({ etcd: { release, sha256: checksumsOf(release) } });
  expect(observe()).toEqual(before);
});

test("maintain --strict: fails the search only for a newer patch", async () => {
  const { url } = await useMirror({ [later(0)]: published });
  const summary = `none after ${project.etcd.release} at ${url}`;
  expect(await strictSearch()).toMatchObject({ outcome: "ok", summary });

  await useMirror({ [later(1)]: published });
  const remedy = expect.stringContaining(`release: ${later(1)}`) as string;
  expect(await strictSearch()).toMatchObject({ outcome: "failed", problems: [{ remedy }] });
});

test("maintain --strict: skips the search if the mirror has no SHA256SUMS", async () => {
  const { url } = await useMirror({});
  expect(await strictSearch()).toMatchObject({
    outcome: "skipped",
    summary: `cannot search: ${url}/v${later(0)}/SHA256SUMS: HTTP status 404`,
    problems: [],
  });
});

test("maintain --strict: skips the search if the mirror is silent, and holds no lock meanwhile", async () => {
  let locked: Promise<string> | undefined;
  const takeLock = () => withClusterLock(project.stateDir, () => Promise.resolve("taken")).catch(String);
  const { url } = await useMirror({ other: () => void (locked = takeLock()) });

  expect(await strictSearch()).toMatchObject({
    outcome: "skipped",
    summary: `cannot search: ${url}: timed out after 5 s`,
  });
  expect(await locked).toBe("taken");
});

test("maintain: names the newest patch that it has found before the timeout", async () => {
  await useMirror({ [later(0)]: published, [later(1)]: published, other: silent });
  expect(await project.succeeds("maintain")).toContain(`found the newer ${later(1)}; later ones may exist`);
});

test("maintain: is the only command that looks for patches, and only with etcd.release", async () => {
  const { url, requested } = await useMirror({ other: published });
  for (const command of ["up", "verify", "status"]) await project.succeeds(command);

  await project.define({ members: 1, etcd: { downloadBaseUrl: url } });
  await project.succeeds("maintain");

  expect(requested).toEqual([]);
});
