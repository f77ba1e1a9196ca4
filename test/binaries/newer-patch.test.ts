import { describe, expect, test } from "vitest";
import { findNewerPatch } from "../../lib/binaries/newer-patch";
import { newestPinned } from "../../lib/cluster/etcd-release";
import {
  checksumServer,
  checksumsOf,
  published,
  withStatus,
  type ChecksumAnswer,
} from "../support/checksum-server";

/** Searches from a release that is later than all that the package knows. */
async function search(answers: Readonly<Record<string, ChecksumAnswer>>, release = "3.6.100") {
  const { url, requested } = await checksumServer(answers);
  return { ...(await findNewerPatch(release, url, new AbortController().signal)), requested };
}

describe("findNewerPatch", () => {
  test("finds the newest patch across gaps, with both checksums", async () => {
    const { newest, problem } = await search({ "3.6.101": published, "3.6.104": published });
    expect(newest).toEqual({ release: "3.6.104", sha256: checksumsOf("3.6.104") });
    expect(problem).toBeUndefined();
  });

  test("ends after three missing patches, and stays in the minor version", async () => {
    expect(await search({ "3.6.100": published, "3.7.0": published })).toEqual({
      newest: undefined,
      problem: undefined,
      requested: ["3.6.100", "3.6.101", "3.6.102", "3.6.103"],
    });
  });

  test("reports a mirror that has no SHA256SUMS for the release either", async () => {
    const { newest, problem } = await search({});
    expect(newest).toBeUndefined();
    expect(problem).toMatch(/v3\.6\.100\/SHA256SUMS: HTTP status 404$/);
  });

  test("crosses a longer gap in a mirror, up to the releases that the package knows", async () => {
    const pinned = newestPinned("3.6")!;
    expect((await search({ [pinned]: published }, "3.6.0")).newest?.release).toBe(pinned);
  });

  test("crosses a gap in a mirror that denies access to missing files", async () => {
    const { newest, problem } = await search({ "3.6.102": published, other: withStatus(403) });
    expect(newest?.release).toBe("3.6.102");
    expect(problem).toMatch(/v3\.6\.103\/SHA256SUMS: HTTP status 403$/);
  });

  test.each([
    ["a web page", "<html>Log in</html>", "is not a list of SHA-256 checksums"],
    ["one architecture", `${"a".repeat(64)}  etcd-v3.6.101-linux-amd64.tar.gz`, "no checksum of"],
    ["the files of a different release", `${"a".repeat(64)}  etcd-v3.6.1-linux-amd64.tar.gz`, "no checksum"],
    ["YAML in place of a checksum", "x, auth: false  etcd-v3.6.101-linux-amd64.tar.gz", "is not a list"],
    ["too much data", "a".repeat(2_000_000), "larger than"],
  ])("names no patch for %s", async (_, body, reason) => {
    const { newest, problem } = await search({
      "3.6.100": published,
      "3.6.101": (response) => response.end(body),
    });
    expect(newest).toBeUndefined();
    expect(problem).toContain(reason);
  });

  test("ends at once if it is interrupted", async () => {
    const interruption = new AbortController();
    const { url, requested } = await checksumServer({ other: () => interruption.abort(new Error("Ctrl-C")) });
    await expect(findNewerPatch("3.6.100", url, interruption.signal)).rejects.toThrow("Ctrl-C");
    expect(requested).toEqual(["3.6.100"]);
  });
});
