import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { bucketName } from "../../../../lib/cluster/bucket";
import { printLine } from "../../../../lib/common/print";
import { CLUSTER_TAG } from "../../../../lib/constructs/tags";
import { lastScreen } from "../../../support/aws/shared-steps";
import type { Commands } from "./commands";

const DOWN = "cdktf-etcd down --delete-backups --yes";
/** No other run knows this cluster, and the lock may be what has failed. */
export const DOWN_WITHOUT_LOCK = `${DOWN} --no-lock`;

const INSTANCES = "Reservations[].Instances[]|[?State.Name!='terminated'].InstanceId";

/** Kinds in EC2, in the order of deletion, with the query for their IDs and the commands that delete one. */
const EC2_KINDS = [
  ["instances", INSTANCES, "terminate-instances --instance-ids", "wait instance-terminated --instance-ids"],
  ["volumes", "Volumes[?State!='deleting'&&State!='deleted'].VolumeId", "delete-volume --volume-id"],
  ["snapshots --owner-ids self", "Snapshots[].SnapshotId", "delete-snapshot --snapshot-id"],
  [
    "vpc-endpoints",
    "VpcEndpoints[?State!='deleted'].VpcEndpointId",
    "delete-vpc-endpoints --vpc-endpoint-ids",
  ],
  [
    "network-interfaces",
    "NetworkInterfaces[].NetworkInterfaceId",
    "delete-network-interface --network-interface-id",
  ],
  ["placement-groups", "PlacementGroups[].GroupName", "delete-placement-group --group-name"],
  // The default group is deleted with its VPC.
  ["security-groups", "SecurityGroups[?GroupName!='default'].GroupId", "delete-security-group --group-id"],
  [
    "route-tables",
    "RouteTables[].Associations[].RouteTableAssociationId",
    "disassociate-route-table --association-id",
  ],
  ["subnets", "Subnets[].SubnetId", "delete-subnet --subnet-id"],
  ["route-tables", "RouteTables[].RouteTableId", "delete-route-table --route-table-id"],
  ["vpcs", "Vpcs[].VpcId", "delete-vpc --vpc-id"],
] as const;

const tagged = <T = string>(run: Commands, kind: string, query: string): Promise<T[]> =>
  run.aws(
    `ec2 describe-${kind} --filters Name=tag:${CLUSTER_TAG},Values=${run.place.cluster.name} --query ${query}`,
  );

/** Finds the instances by their tag, because a failed deploy has no outputs. */
export async function saveConsoles(run: Commands, occasion: string): Promise<void> {
  for (const id of await tagged(run, "instances", INSTANCES)) {
    const read = `ec2 get-console-output --latest --instance-id ${id} --query Output`;
    const text = await run.aws<string | null>(read).catch(String);
    await writeFile(join(run.place.results, `console-${occasion}-${id}.log`), text ?? "");
  }
}

export async function destroy(run: Commands, down = DOWN): Promise<"one run" | "a second run"> {
  const { code, output } = await run.run(down);
  if (code === 0) return "one run";
  printLine(lastScreen(output));
  await run.succeeds(down);
  return "a second run";
}

/**
 * Only reads. It asks each service, because the tagging API lists deleted resources, and lacks roles:
 * https://github.com/aws/aws-sdk/issues/676, https://github.com/aws/aws-sdk/issues/581
 * The lists of IAM, S3 and CloudWatch have no tags, but their names contain the cluster's random name.
 *
 * @returns the commands that delete what is left
 */
export async function findLeftovers(run: Commands): Promise<string[]> {
  const { cluster, account } = run.place;
  const [aws, prefix] = [`aws --region ${cluster.aws.region}`, `etcd-${cluster.name}`];
  const list = (line: string, query: string): Promise<string[]> => run.aws(line, "--query", query);
  const commands: string[] = [];
  const add = (line: string): number => commands.push(`${aws} ${line}`);

  // A group cannot be deleted while a rule of a different group refers to it.
  const referring = "SecurityGroupRules[?ReferencedGroupInfo].[IsEgress,GroupId,SecurityGroupRuleId]";
  const rules = await tagged<[boolean, string, string]>(run, "security-group-rules", referring);
  for (const [isEgress, group, id] of rules) {
    const direction = isEgress ? "egress" : "ingress";
    add(`ec2 revoke-security-group-${direction} --group-id ${group} --security-group-rule-ids ${id}`);
  }
  const withInstance = "Reservations[].Instances[].BlockDeviceMappings[].Ebs|[?DeleteOnTermination].VolumeId";
  const rootVolumes = await tagged(run, "instances", withInstance);
  for (const [kind, query, ...deletions] of EC2_KINDS)
    for (const id of await tagged(run, kind, query))
      if (!rootVolumes.includes(id)) for (const deletion of deletions) add(`ec2 ${deletion} ${id}`);

  for (const alarm of await list(
    `cloudwatch describe-alarms --alarm-name-prefix ${prefix}/`,
    "MetricAlarms[].AlarmName",
  ))
    add(`cloudwatch delete-alarms --alarm-names ${alarm}`);

  const named = (kind: string): string => `${kind}s[?starts_with(${kind}Name,'${prefix}-')].${kind}Name`;
  for (const name of await list("iam list-instance-profiles", named("InstanceProfile"))) {
    const profile = `--instance-profile-name ${name}`;
    for (const role of await list(`iam get-instance-profile ${profile}`, "InstanceProfile.Roles[].RoleName"))
      add(`iam remove-role-from-instance-profile ${profile} --role-name ${role}`);
    add(`iam delete-instance-profile ${profile}`);
  }
  for (const role of await list("iam list-roles", named("Role"))) {
    for (const policy of await list(`iam list-role-policies --role-name ${role}`, "PolicyNames"))
      add(`iam delete-role-policy --role-name ${role} --policy-name ${policy}`);
    add(`iam delete-role --role-name ${role}`);
  }

  for (const bucket of await list(
    "s3api list-buckets",
    `Buckets[?Name=='${bucketName(cluster, account)}'].Name`,
  )) {
    const s3 = (action: string): string => `${aws} s3api ${action} --bucket ${bucket}`;
    const query = "{Objects:[Versions,DeleteMarkers][].{Key:Key,VersionId:VersionId}}";
    const versions = `${s3("list-object-versions")} --no-paginate --output json --query '${query}'`;
    commands.push(`${s3("delete-objects")} --delete "$(${versions})"`, s3("delete-bucket"));
  }

  for (const alias of await list("kms list-aliases", `Aliases[?AliasName=='alias/${prefix}'].AliasName`))
    add(`kms delete-alias --alias-name ${alias}`);
  const filters = `--resource-type-filters kms --tag-filters Key=${CLUSTER_TAG},Values=${cluster.name}`;
  for (const key of await list(
    `resourcegroupstaggingapi get-resources ${filters}`,
    "ResourceTagMappingList[].ResourceARN",
  )) {
    const state = await run.aws(`kms describe-key --key-id ${key} --query KeyMetadata.KeyState`);
    if (state === "PendingDeletion") printLine(`  ${key} is scheduled for deletion`);
    else add(`kms schedule-key-deletion --key-id ${key.split("/").at(-1)} --pending-window-in-days 7`);
  }
  return commands;
}
