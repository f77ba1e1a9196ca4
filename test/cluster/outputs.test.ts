import { expect, test } from "vitest";
import { defineCluster } from "../../lib/cluster/define";
import { outputsOf, parseOutputs } from "../../lib/cluster/outputs";

const good = outputsOf(defineCluster({ name: "demo", members: 1, target: "local" }));
const [member] = good.members;

test("parseOutputs: accepts unknown keys of later versions", () => {
  expect(parseOutputs({ ...good, colour: "red" })).toEqual(good);
});

test.each([
  ["of an older version", { ...good, schemaVersion: 1 }],
  ["of a newer version", { ...good, schemaVersion: 3 }],
  ["without members", { ...good, members: undefined }],
  ["with a member without an endpoint", { ...good, members: [{ ...member, endpoint: undefined }] }],
  ["with half of a member's ids", { ...good, members: [{ ...member, aws: { instanceId: "i-1" } }] }],
  ["with half of the certificates", { ...good, tls: { caFile: "/ca.crt" } }],
  ["that are null", null],
  ["that are text", "etcd_cluster"],
])("outputs are not read: %s", (_, value) => {
  expect(parseOutputs(value)).toBeUndefined();
});
