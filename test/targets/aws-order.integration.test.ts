/**
 * The order of `up` and `roll` on AWS, with real members. Terraform is replaced here, so that the test can read the
 * member list at the moment of the apply. The drills in test/e2e/aws run the same changes with Terraform.
 */
import { writeFileSync } from "node:fs";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { ExternalError } from "../../lib/common/errors";
import { CLUSTER_TAG, MEMBER_TAG } from "../../lib/constructs/tags";
import { initStack, stateOf } from "../../lib/targets/aws/run-terraform";
import { defaultEtcd } from "../support/etcd";
import { cli, inEmptyFolder } from "../support/in-process";
import { RawCluster } from "../support/raw-cluster";

vi.mock("../../lib/targets/aws/run-terraform");
vi.mock("../../lib/terraform/terraform-binary");

const LEAVING = "etcd-3";
const APPLIED = "Terraform has applied its plan";

let cluster: RawCluster;
let listedAtApply: string | undefined;

beforeEach(async () => {
  cluster = await RawCluster.start({ binaries: await defaultEtcd() });
  listedAtApply = undefined;
  inEmptyFolder();
  writeFileSync("cluster.yaml", "name: demo\ntarget: aws\ntls: false\naws: { region: eu-central-1 }\n");
  planRemoval();
});
afterEach(() => cluster?.stop());

function planRemoval(): void {
  const members = cluster.members.map(({ name, peerUrl, endpoint }) => ({
    name,
    peerUrl,
    endpoint,
    address: "127.0.0.1",
  }));
  const deployed = { schemaVersion: 2, name: "demo", target: "aws", learners: [], members };
  const staying = members.filter(({ name }) => name !== LEAVING).map((one) => ({ ...one, aws: {} }));
  const changes = members.flatMap(({ name }) =>
    ["aws_instance", "aws_volume_attachment"].map((type) => ({
      type,
      address: `${type}.${name}`,
      change: {
        actions: [name === LEAVING ? "delete" : "no-op"],
        before: { id: name, instance_id: name, tags: { [CLUSTER_TAG]: "demo", [MEMBER_TAG]: name } },
      },
    })),
  );
  const type = "aws_volume_attachment";
  const resources = [{ type, address: `${type}.${LEAVING}`, action: "delete" }];
  const terraform = {
    outputs: () => ({ etcd: { value: deployed } }),
    plan: () => ({ hasChanges: true, summary: "1 to destroy", resources }),
    planJson: () => ({
      resource_changes: changes,
      output_changes: { etcd: { after: { ...deployed, members: staying } } },
    }),
    async apply() {
      listedAtApply = await vi.waitFor(() => cluster.etcdctl(["member", "list"]), { timeout: 60_000 });
      throw new ExternalError(APPLIED);
    },
  };
  vi.mocked(stateOf).mockReturnValue({ readOutput: () => Promise.resolve(deployed) } as never);
  vi.mocked(initStack).mockResolvedValue({ terraform, output: "etcd", warnings: [] } as never);
}

test.each(["up", "roll"])(
  "%s on AWS: a member leaves etcd before Terraform touches its instance",
  async (command) => {
    const { stderr } = await cli(command, "--yes");

    expect(stderr).toContain(APPLIED);
    expect(stderr).not.toContain("was changed");
    expect(listedAtApply).toContain("etcd-1");
    expect(listedAtApply).not.toContain(LEAVING);
  },
);

test("up on AWS: destroys no instance if its member cannot leave", async () => {
  for (const name of ["etcd-1", "etcd-2"]) await cluster.member(name).kill();

  const { stderr } = await cli("up", "--yes");

  expect(stderr).toContain("no quorum, so none of them can be removed");
  expect(listedAtApply).toBeUndefined();
});
