import { TerraformElement } from "cdktf";
import type { Construct } from "constructs";
import type { AwsCluster } from "../../cluster/cluster";
import { NOT_RUNNING } from "../../terraform/json-output";
import { rollCommand } from "../etcd-stack";
import { addLocal, addExpressionLocal } from "../hcl-string";
import type { MemberInstance } from "../resources/member-instance";
import type { DeployedMembers } from "./deployed-members";

/**
 * A Terraform `check` block that warns about EC2 instances that differ from the definition or are not running. Without
 * it, the plan would show neither.
 *
 * @see https://developer.hashicorp.com/terraform/language/block/check
 */
export class InstanceChecks extends TerraformElement {
  private readonly assertions: readonly object[];

  constructor(
    scope: Construct,
    id: string,
    { aws }: AwsCluster,
    members: ReadonlyMap<string, MemberInstance>,
    deployed: DeployedMembers,
  ) {
    super(scope, id);
    // The attributes of a new instance are unknown during the plan, which Terraform would report as a warning.
    const isNew = (name: string): string => `${deployed.instanceIdOf({ name })} == "none"`;

    // Terraform does not wrap lines that start with a space, so the commands can be copied.
    const running = [...members].map(([name, { instance }]) => {
      const address = `aws_instance.${instance.friendlyUniqueId}`;
      const start = `aws ec2 start-instances --region ${aws.region} --instance-ids \${${address}.id}`;
      return {
        condition: `\${${isNew(name)} ? true : contains(["pending", "running"], ${address}.instance_state)}`,
        error_message: `Member ${name} ${NOT_RUNNING}. To start its instance, run:\n\n  ${start}\n\nIf it does not start, replace it:\n\n  ${rollCommand(this)}`,
      };
    });

    // A warning for each member would push the verdict of a deploy off the screen.
    const changes = [...members].map(([name, member]) => [
      name,
      `\${${isNew(name)} ? "" : ${member.pendingChanges}}`,
    ]);
    const byMember = addLocal(this, "pending_changes", Object.fromEntries(changes));
    const grouped = `{for name, text in ${byMember} : text => name... if text != ""}`;
    const line = `format("Outdated: %s (%s)", join(", ", names), text)`;
    const outdated = addExpressionLocal(this, "outdated", `[for text, names in ${grouped} : ${line}]`);
    const upToDate = {
      condition: `\${length(${outdated}) == 0}`,
      error_message: `\${join("\\n", ${outdated})}\n  To replace them one at a time, run after this deploy: ${rollCommand(this)}`,
    };

    this.assertions = [upToDate, ...running];
  }

  override toTerraform(): object {
    return { check: { [this.friendlyUniqueId]: { assert: this.assertions } } };
  }
}
