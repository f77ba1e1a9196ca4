/** `verify` after an update of this package has changed the default etcd release. */
import { afterAll, beforeAll, describe, expect, test, vi } from "vitest";
import { EXIT } from "../../lib/cli/exit-codes";
import type { Cluster } from "../../lib/cluster/cluster";
import { defineCluster } from "../../lib/cluster/define";
import type { ClusterDefinition } from "../../lib/cluster/definition";
import { DEFAULT_RELEASE, minorVersion } from "../../lib/cluster/etcd-release";
import { outputsOf } from "../../lib/cluster/outputs";
import { REGION } from "../support/definitions";
import { defaultEtcd } from "../support/etcd";
import { cli, inEmptyFolder } from "../support/in-process";
import { RawCluster } from "../support/raw-cluster";

let cluster: RawCluster;
let newerPatch: string;
beforeAll(async () => {
  const binaries = await defaultEtcd();
  cluster = await RawCluster.start({ binaries, size: 1 });
  newerPatch = `${minorVersion(binaries.release)}.99`;
});
afterAll(() => cluster?.stop());

/** Verifies the running member with the outputs of a definition, as if it had resolved to `release`. */
function verify(definition: ClusterDefinition, release: string) {
  inEmptyFolder();
  const members = cluster.expectation.members.map(({ name, endpoint, peerUrls }) => ({
    name,
    endpoint,
    peerUrl: peerUrls[0],
    address: "127.0.0.1",
  }));
  const defined = defineCluster(definition);
  const updated = { ...defined, etcd: { ...defined.etcd, release } } as Cluster;
  const outputs = { ...outputsOf(updated), members };
  vi.stubEnv("CDKTF_ETCD_OUTPUTS", JSON.stringify(outputs));
  return cli("verify", "--checks", "release", "--call-timeout", "20s");
}

describe.each<ClusterDefinition>([
  { name: "demo", tls: false, target: "aws", aws: { region: REGION } },
  { name: "demo", tls: false, target: "ssh", members: [{ name: "a", address: "192.0.2.1" }] },
])("target $target", (definition) => {
  test("verify: without etcd.release, accepts a different patch, but no different minor version", async () => {
    expect(await verify(definition, newerPatch)).toMatchObject({ code: EXIT.ok });
    expect((await verify(definition, "3.9.1")).stdout).toMatch(/expected 3\.9\s[^]*unhealthy/);
  });

  test("verify: with etcd.release, fails for a different patch, and advises `up`", async () => {
    const { stdout } = await verify({ ...definition, etcd: { release: DEFAULT_RELEASE } }, newerPatch);
    expect(stdout).toMatch(/expected 3\.\d\.99\s[^]*Run `cdktf-etcd up[^]*unhealthy/);
  });
});
