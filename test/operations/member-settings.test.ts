import { expect, test } from "vitest";
import { outputsOf } from "../../lib/cluster/outputs";
import { definedSettings, runningSettings } from "../../lib/operations/connection/member-settings";
import { ALL_KEYS, aws } from "../targets/definitions";
import { synthesize } from "../targets/synthesized";
import { useProject } from "../targets/use-project";

useProject();

test.each([
  ["the default definition", {}],
  ["every key", ALL_KEYS],
  ["plain HTTP", { tls: false as const }],
])("runningSettings: finds no drift in what the stack records: %s", async (_, definition) => {
  const cluster = aws(definition);
  const { locals = {} } = (await synthesize(cluster)).json;
  for (const member of cluster.members) {
    const ids = {
      instanceId: "",
      networkInterfaceId: "",
      dataVolumeId: "",
      availabilityZone: "",
      settings: locals[`${member.name}_settings_defined`] as Record<string, string>,
      installedAt: "",
    };
    const outputs = outputsOf(cluster, {
      ...{ region: "", vpcId: "", subnetIds: [], routeTableIds: [], securityGroupId: "", bucket: "" },
      members: new Map(cluster.members.map(({ name }) => [name, ids])),
    });
    const running = runningSettings(
      outputs,
      outputs.members.find(({ name }) => name === member.name)!,
    );
    expect(running).toEqual(definedSettings(cluster, member));
    expect(running).toHaveProperty(["etcd.settings.heartbeatInterval"]);
  }
});
