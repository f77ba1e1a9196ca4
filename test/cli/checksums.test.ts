import { expect, test } from "vitest";
import { DEFAULT_LINE, DEFAULT_RELEASE, pinnedSha256 } from "../../lib/cluster/etcd-release";
import { EXIT } from "../../lib/cli/exit-codes";
import { CliProject } from "../support/cli";

test("up: refuses the pinned checksum of a different release, without a download", async () => {
  const release = `${DEFAULT_LINE}.999`;
  const sha256 = { arm64: pinnedSha256(DEFAULT_RELEASE, "arm64")! };
  const project = await CliProject.create({ members: 1, etcd: { release, sha256 } });

  const { code, stderr } = await project.run(["up"]);

  expect(code, stderr).toBe(EXIT.usage);
  expect(stderr).toContain(`does not match etcd ${release}: it is the checksum of etcd ${DEFAULT_RELEASE}`);
  expect(stderr).toContain("change etcd.release and etcd.sha256 together");
  expect(stderr).toContain(`/v${release}/SHA256SUMS`);
  expect(project.pids()).toEqual({});
});
