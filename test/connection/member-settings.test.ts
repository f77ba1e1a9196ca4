import { expect, test } from "vitest";
import { outputsOf } from "../../lib/cluster/outputs";
import { deployed } from "../../lib/targets/aws/deployed";
import { synthesize } from "../constructs/synthesized";
import { useProject } from "../constructs/use-project";
import { ALL_KEYS, aws } from "../targets/definitions";

useProject();

test.each([
  ["the default definition", {}],
  ["every key", ALL_KEYS],
  ["plain HTTP", { tls: false as const }],
])("settings on AWS: finds no drift in what the stack records: %s", async (_, definition) => {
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
    const running = deployed.settings?.running(
      outputs,
      outputs.members.find(({ name }) => name === member.name)!,
    );
    expect(running).toEqual(deployed.settings?.defined(outputs, cluster, member));
    expect(running).toHaveProperty(["etcd.settings.heartbeatInterval"]);
  }
});
