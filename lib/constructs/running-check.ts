import { TerraformElement } from "cdktf";
import type { Construct } from "constructs";
import type { AwsCluster } from "../cluster/cluster";
import { NOT_RUNNING } from "../terraform/json-output";
import { rollCommand } from "./etcd-stack";
import type { DeployedMembers } from "./deployed-members";
import type { MemberInstance } from "./member-instance";

/** A Terraform `check` that warns about each instance that is not running. For Terraform, that is not a change. */
export class RunningCheck extends TerraformElement {
  constructor(
    scope: Construct,
    id: string,
    private readonly cluster: AwsCluster,
    private readonly members: ReadonlyMap<string, MemberInstance>,
    private readonly deployed: DeployedMembers,
  ) {
    super(scope, id);
  }

  override toTerraform(): object {
    const assert = [...this.members].map(([name, { instance }]) => {
      const own = `aws_instance.${instance.friendlyUniqueId}`;
      const start = `aws ec2 start-instances --region ${this.cluster.aws.region} --instance-ids \${${own}.id}`;
      // The state of a new instance is unknown during the plan, which Terraform would report as a warning.
      const isNew = `${this.deployed.instanceIdOf({ name })} == "none"`;
      return {
        condition: `\${${isNew} ? true : contains(["pending", "running"], ${own}.instance_state)}`,
        error_message: `Member ${name} ${NOT_RUNNING}. To start its instance, run:\n\n  ${start}\n\nIf it does not start, replace it:\n\n  ${rollCommand(this)}`,
      };
    });
    return { check: { [this.friendlyUniqueId]: { assert } } };
  }
}
