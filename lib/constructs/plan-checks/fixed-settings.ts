import type { ITerraformDependable, Postcondition } from "cdktf";
import type { Construct } from "constructs";
import type { AwsCluster } from "../../cluster/cluster";
import { deploymentOf, pkiLayout } from "../../cluster/pki-layout";
import { singleQuoted } from "../../common/messages";
import { projectFolder } from "../cli-command";
import { addExpressionLocal, addLocal, escapeTemplate, hclString } from "../hcl-string";
import { TerraformData } from "../terraform-data";

/**
 * Adds a check that fails the Terraform plan if a deployed cluster's name, region, VPC or bucket KMS key has changed.
 * Returns the `terraform_data` resource that records these values at the first deploy. That deploy fails instead if
 * the cluster's folder in `pki/` belongs to a different deployment.
 *
 * @param uploads S3 objects that the returned resource depends on. If a wrong KMS key makes their upload fail, the key
 * is not recorded, so the user can still correct it.
 */
export function addFixedSettings(
  scope: Construct,
  cluster: AwsCluster,
  uploads: readonly ITerraformDependable[],
): ITerraformDependable {
  const { name, aws } = cluster;
  // A new row guards only new clusters: existing records never get its key, so they accept any value.
  const settings: readonly [key: string, value: string | undefined, reason: string][] = [
    ["name", name, "all resources are found by this name"],
    ["aws.region", aws.region, "Terraform would lose track of the members"],
    ["aws.network.vpcId", aws.network.vpcId, "the members cannot leave their network"],
    [
      "aws.bucket.kmsKeyId",
      aws.bucket.kmsKeyId,
      "the existing backups can only be read with the present key",
    ],
  ];

  const advice = addLocal(
    scope,
    "fixed_settings_advice",
    'To use the new value, deploy a second cluster with a different name and its own state, and restore a backup there: see "Move to a new cluster" in docs/changes.md of cdktf-etcd.',
  );
  // `prevent_destroy` does not help here: these changes remove resources from the configuration, or hide the deployed
  // ones from the plan.
  const postcondition = settings.flatMap(([key, value, reason]): Postcondition[] => {
    const deployed = `lookup(self.input, "${key}", ${hclString(value ?? "")})`;
    // Terraform evaluates a message even if its condition holds.
    const setDeployed = `set ${key}: \${lookup(self.input, "${key}", "")}`;
    const expect = (condition: string, undo = setDeployed): Postcondition => ({
      condition: `\${${condition}}`,
      errorMessage: `${key} cannot be changed in a deployed cluster: ${reason}. To keep the cluster, undo the change:\n\n  ${undo}\n\n\${${advice}}`,
    });
    if (value === undefined) return [expect(`${deployed} == ""`)];

    // A reference to a new resource is unknown during the plan, but the first condition does not depend on its value.
    return [
      expect(`${deployed} != ""`, `remove ${key}`),
      expect(`contains(["", ${hclString(value)}], ${deployed})`),
    ];
  });

  const values = settings.map(([key, value = ""]) => `"${key}" = ${hclString(value)}`);
  if (cluster.tls?.pkiFolder !== undefined) {
    const { value, condition } = addPkiOwnerCheck(scope, cluster);
    values.push(value);
    postcondition.push(condition);
  }

  const record = new TerraformData(scope, "fixed_settings", {
    // Never replace or rename the record: a new one would accept the changed values.
    triggersReplace: {},
    dependsOn: [...uploads],
    lifecycle: { ignoreChanges: ["input"], postcondition },
  });
  record.addOverride("input", `\${{ ${values.join(", ")} }}`);
  return record;
}

/**
 * Returns an entry for the record's input, and a condition on it that fails if `pki/NAME` was created for a different
 * region or stack. Terraform ignores later changes of the input, so only the first deploy can fail. A deployed cluster
 * passes even without instances, or after a move to a different stack.
 */
function addPkiOwnerCheck(
  scope: Construct,
  cluster: AwsCluster,
): { value: string; condition: Postcondition } {
  const { folder, deploymentFile } = pkiLayout(cluster);
  const own = deploymentOf(cluster);
  const accepted = addLocal(scope, "own_deployment", [escapeTemplate(own), cluster.aws.region]);

  // The plan reads the file, because a stack can be synthesized before its certificates exist.
  const path = hclString(`${projectFolder(scope)}/${deploymentFile}`);
  const recorded = addExpressionLocal(
    scope,
    "deployment_in_pki",
    `try(fileexists(${path}) ? trimspace(file(${path})) : ${accepted}[0], "")`,
  );

  const paragraphs = addLocal(scope, "shared_pki_message", [
    `${folder} has the CAs and private keys of a different deployment. Its region and stack are "\${${recorded}}", not "${escapeTemplate(own)}". Give this cluster a different name.`,
    "If no other cluster uses these keys, for example because it was never deployed or no longer exists, run this instead:",
    `  echo ${escapeTemplate(singleQuoted(own))} > ${deploymentFile}`,
  ]);
  return {
    value: `"ownsPki" = contains(${accepted}, ${recorded})`,
    condition: {
      condition: `\${lookup(self.input, "ownsPki", true)}`,
      errorMessage: `\${join("\\n\\n", ${paragraphs})}`,
    },
  };
}
