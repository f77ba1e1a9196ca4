import { describe, expect, test } from "vitest";
import { CLUSTER_TAG, MEMBER_TAG } from "../../lib/constructs/tags";
import { plannedMembers, refuseExchange, refuseOtherChanges } from "../../lib/targets/aws/planned-members";
import type { PlanJson, PlannedChange } from "../../lib/terraform/json-output";

type ResourceChange = NonNullable<PlanJson["resource_changes"]>[number];

const REPLACE = ["delete", "create"];

function resource(type: string, actions: string[], member?: string, cluster = "demo"): ResourceChange {
  const tags = { [CLUSTER_TAG]: cluster, ...(member === undefined ? {} : { [MEMBER_TAG]: member }) };
  return {
    type,
    address: `${type}.${member ?? cluster}`,
    change: { actions, before: { tags }, after: null },
  };
}

const replacedInstance = (reason: string): ResourceChange => ({
  ...resource("aws_instance", REPLACE, "a"),
  action_reason: reason,
});

/** Each letter of `wanted` is the name of a member. */
function plan(changes: ResourceChange[], wanted = "abc") {
  const members = wanted.split("").map((name) => ({ name, peerUrl: `https://${name}:2380`, aws: {} }));
  return plannedMembers({ resource_changes: changes }, { name: "demo", learners: [], members });
}

function planMembers(deployed: string, wanted: string) {
  const instance = (name: string) =>
    resource("aws_instance", [wanted.includes(name) ? "no-op" : "delete"], name);
  const planned = plan(deployed.split("").map(instance), wanted);
  refuseExchange(planned);
  return planned;
}

describe("plannedMembers", () => {
  test.each([
    ["deleting a member's volume", resource("aws_ebs_volume", ["delete"], "a")],
    ["replacing a member's volume", resource("aws_ebs_volume", REPLACE, "a")],
    ["replacing a member's network interface", resource("aws_network_interface", REPLACE, "a")],
    ["replacing the bucket", resource("aws_s3_bucket", REPLACE)],
    ["deleting the KMS key", resource("aws_kms_key", ["delete"])],
    ["an edit that forces a new instance", replacedInstance("replace_because_cannot_update")],
  ])("refuses %s", (_, change) => {
    expect(() => plan([change])).toThrow(`this change would destroy ${change.address},`);
  });

  test.each([
    ["updating a member's volume", resource("aws_ebs_volume", ["update"], "a")],
    ["deleting a volume of a different cluster", resource("aws_ebs_volume", ["delete"], "a", "other")],
    ["replacing a tainted instance", replacedInstance("replace_because_tainted")],
  ])("accepts %s", (_, change) => {
    expect(() => plan([change])).not.toThrow();
  });

  test.each([
    ["a", "x"],
    ["abc", "axy"],
    ["abcde", "abxyz"],
  ])("refuses members %s → %s, because too few keep the data", (deployed, wanted) => {
    expect(() => planMembers(deployed, wanted)).toThrow("too few members would have the data");
  });

  test.each([
    ["a", "abc", []],
    ["abc", "a", ["b", "c"]],
    ["abc", "abx", ["c"]],
    ["abcde", "ace", ["b", "d"]],
  ])("accepts members %s → %s", (deployed, wanted, leaving) => {
    expect(planMembers(deployed, wanted).leaving.map(({ name }) => name)).toEqual(leaving);
  });

  test("lets a member leave whose instance is gone", () => {
    const changes = [
      resource("aws_instance", ["no-op"], "a"),
      resource("aws_network_interface", ["delete"], "b"),
    ];
    expect(plan(changes, "a").leaving).toEqual([{ name: "b", guard: "aws_network_interface.b" }]);
  });
});

describe("refuseOtherChanges", () => {
  const change = (action: PlannedChange["action"], address: string): PlannedChange => ({
    action,
    address,
    type: address.split(".")[0]!,
  });
  const replacement = [change("replace", "aws_instance.a"), change("replace", "aws_volume_attachment.a")];

  test.each([
    change("update", "aws_instance.b"),
    change("replace", "aws_volume_attachment.b"),
    change("replace", "aws_ebs_volume.a"),
    change("update", "aws_s3_object.b_peer_crt"),
  ])("refuses to $action $address", (other) => {
    expect(() => refuseOtherChanges([...replacement, other], "aws_instance.a")).toThrow(
      `would also change ${other.address}`,
    );
  });

  test.each([
    change("update", "aws_cloudwatch_metric_alarm.a"),
    change("delete", "aws_s3_object.tarball_object"),
  ])("accepts a plan to $action $address", (other) => {
    expect(() => refuseOtherChanges([...replacement, other], "aws_instance.a")).not.toThrow();
  });
});
