import { describe, expect, test } from "vitest";
import {
  compareReleases,
  DEFAULT_RELEASE,
  LINE_SUPPORT,
  minorVersion,
  newestPinned,
  OLDEST_SUPPORTED_RELEASE,
  pinnedSha256,
  pinningAdvice,
  RELEASE_LINES,
  releaseChangeProblem,
  type ReleaseLine,
} from "../../lib/cluster/etcd-release";
import pinned from "../../lib/cluster/etcd-releases.json";
import { permissionBypass } from "../../lib/verification/checks/releases";
import { RELEASES } from "../support/etcd";

test("compareReleases: compares numbers, and sorts a minor version after its patch releases", () => {
  const releases = ["3.6.9", "3.10.0", "3.6.14", "3.6", "3.5.30", "4.0.0"];
  expect(releases.toSorted(compareReleases).join(" ")).toBe("3.5.30 3.6.9 3.6.14 3.6 3.10.0 4.0.0");
});

describe("releaseChangeProblem", () => {
  test.each([
    ["3.5.16", "3.5.36"],
    ["3.6.17", "3.6.14"],
    ["3.5.32", "3.6.0"],
    ["3.9.1", "3.10.0"],
  ])("is supported from %s to %s", (from, to) => {
    expect(releaseChangeProblem(from, to)).toBeUndefined();
  });

  test.each([
    ["3.7.4", "3.6.17", /^set etcd\.release to 3\.7\.4$/],
    ["3.10.0", "3.9.1", /^set etcd\.release to 3\.10\.0$/],
    ["3.5.36", "3.7.4", /set etcd\.release to 3\.6\.\d+ and deploy, then to 3\.7\.4$/],
    ["3.5.36", "3.7.3", /to 3\.6\.\d+ and deploy, then to 3\.7\.5$/],
    ["3.5.19", "3.6.17", /set etcd\.release to 3\.5\.\d+ and deploy, then to 3\.6\.17$/],
    ["3.5.31", "3.7.4", /to 3\.5\.\d+ and deploy, then to 3\.6\.\d+ and deploy, then to 3\.7\.4$/],
    ["3.6.10", "3.7.0", /set etcd\.release to 3\.6\.\d+ and deploy, then to 3\.7\.0$/],
  ])("is not supported from %s to %s, with the supported steps", (from, to, remedy) => {
    const problem = releaseChangeProblem(from, to);
    expect(problem?.message).toMatch(new RegExp(`${from}.*${to}`));
    expect(problem?.remedy).toMatch(remedy);
  });
});

describe("pinned releases", () => {
  const releases = Object.keys(pinned.releases);

  test("are sorted, and the newest 3.7 release is the default", () => {
    expect(releases).toEqual(releases.toSorted((a, b) => compareReleases(b, a)));
    expect(compareReleases(releases.at(-1)!, OLDEST_SUPPORTED_RELEASE)).toBeGreaterThanOrEqual(0);
    expect(DEFAULT_RELEASE).toBe(releases.find((release) => release.startsWith("3.7.")));
  });

  test("have a default without a known way to bypass permissions", () => {
    expect(permissionBypass(DEFAULT_RELEASE)).toEqual([]);
  });

  test("include one that can be upgraded to the next minor version", () => {
    for (const [line, { leaveFrom }] of Object.entries(LINE_SUPPORT))
      if (leaveFrom !== undefined)
        expect(compareReleases(newestPinned(line as ReleaseLine)!, leaveFrom)).toBeGreaterThanOrEqual(0);
  });

  test("have a checksum for each architecture", () => {
    const sums = Object.values(pinned.releases).flatMap(({ amd64, arm64 }) => [amd64, arm64]);
    for (const sum of sums) expect(sum).toMatch(/^[0-9a-f]{64}$/);
    expect(new Set(sums).size).toBe(2 * releases.length);
    expect(pinnedSha256("constructor", "amd64")).toBeUndefined();
  });
});

test("supported minor versions: each has a release that the tests run", () => {
  expect(RELEASES.map(minorVersion), "update RELEASES in test/support/etcd.ts").toEqual(RELEASE_LINES);
  const outdated = RELEASES.filter((one) => compareReleases(one, newestPinned(minorVersion(one))!) < 0);
  expect(outdated, "update RELEASES in test/support/etcd.ts").toEqual([]);
});

test("pinningAdvice: suggests a newer pinned release, but never an older one", () => {
  expect(pinningAdvice("3.5.5", ["amd64"])).toContain(`or set etcd.release to ${newestPinned("3.5")},`);
  expect(pinningAdvice("3.5.99", ["amd64"])).not.toContain("or set");
  expect(pinningAdvice("3.99.0", ["amd64"])).not.toContain("or set");
});
