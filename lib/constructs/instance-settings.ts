/**
 * Finds the settings in which a member's instance differs from the definition. Terraform ignores such changes
 * ({@link IGNORED_CHANGES}), so locals compute them, for the plan's warning and for `roll`.
 *
 * The local `in_definition` has the settings that a new instance would get. A `terraform_data` copies them into the
 * state, and keeps that copy until the instance is replaced:
 *
 *     resource "terraform_data" "etcd-0_settings_at_launch" {
 *       input            = jsonencode({ settings = local.etcd-0_settings_in_definition, sha1 = sha1(…) })
 *       triggers_replace = { instance = aws_instance.etcd-0_instance.id }
 *       lifecycle { ignore_changes = [input] }
 *     }
 *
 * `of_instance` is that copy, overridden by what EC2 reports (`in_ec2`). `differences` compares it with
 * `in_definition`, and is a text such as `aws.instanceType m7g.large → m7g.xlarge`.
 */
import type { Instance } from "@cdktf/provider-aws/lib/instance";
import { Lazy } from "cdktf";
import { Construct } from "constructs";
import { createHash } from "node:crypto";
import type { AwsCluster, AwsMember } from "../cluster/cluster";
import { resolveCloudInit } from "../cluster/resolve";
import { namedSettings, USER_DATA } from "../cluster/settings/named";
import { renderEnvFile } from "../rendering/env-file";
import { parseEnvFile } from "../rendering/parse-env-file";
import { renderAdditions, renderUserData } from "../rendering/member-files";
import { addLocal, escapeTemplate, addExpressionLocal } from "./hcl-string";
import { caDigest } from "./plan-checks/certificate-check";
import { CAS_TAG, REPLACES_TAG } from "./tags";
import { TerraformData } from "./terraform-data";

interface InstanceSettingsProps {
  readonly cluster: AwsCluster;
  readonly member: AwsMember;
  readonly instance: Instance;
  /** Terraform expression for the user data of a new instance. */
  readonly userData: string;
  /** Returns the cluster's definition, including everything that `EtcdCluster.addCloudInit` has added. */
  readonly finalCluster: () => AwsCluster;
}

/**
 * The `ignore_changes` entries of each member's EC2 instance. Without them, a new AMI or instance type would make
 * Terraform stop or replace all members at the same time.
 */
export const IGNORED_CHANGES = [
  "ami",
  "user_data",
  "instance_type",
  "placement_group",
  ...[CAS_TAG, REPLACES_TAG].map((tag) => `tags["${tag}"]`),
];

/**
 * Terraform locals that compare a member's deployed EC2 instance with the cluster definition. They cover settings that
 * take effect only when the instance is replaced, e.g. `aws.instanceType` and `etcd.release`.
 */
export class InstanceSettings extends Construct {
  /** Terraform expression for a map of the deployed EC2 instance's settings, with keys such as `aws.instanceType`. */
  readonly actual: string;
  /** Terraform expression for a map of the desired EC2 instance settings, with keys such as `aws.instanceType`. */
  readonly defined: string;
  /**
   * Terraform expression for a text that lists how the EC2 instance differs from the cluster definition, e.g.
   * `aws.instanceType m7g.large → m7g.xlarge`. The text is empty if the instance is up to date.
   */
  readonly differences: string;

  constructor(
    scope: Construct,
    id: string,
    { cluster, member, instance, userData, finalCluster }: InstanceSettingsProps,
  ) {
    super(scope, id);
    const { instanceType, amiId, image, placement } = cluster.aws;
    this.defined = addLocal(this, "in_definition", {
      ...settingsInUserData(cluster, member),
      "aws.cloudInit": Lazy.stringValue({ produce: () => additionsDigest(finalCluster()) }),
      "aws.instanceType": instanceType,
      "aws.placement": placement,
      // Only a pinned AMI is compared. The default is the latest AMI, which changes every few days.
      ...(amiId === undefined ? { "aws.image": image } : { "aws.amiId": amiId }),
      "CA certificates": `\${${caDigest(this, cluster)}}`,
    });

    // User data has no room for this record.
    const record = new TerraformData(this, "at_launch", {
      triggersReplace: { instance: instance.id },
      lifecycle: { ignoreChanges: ["input"] },
    });
    record.addOverride("input", `\${jsonencode({ settings = ${this.defined}, sha1 = sha1(${userData}) })}`);
    const recorded = addExpressionLocal(
      this,
      "at_launch_record",
      `jsondecode(terraform_data.${record.friendlyUniqueId}.input)`,
    );

    const address = `aws_instance.${instance.friendlyUniqueId}`;
    // After an interrupted deploy, the record can be newer than the instance. Version 5 of the provider stores the
    // SHA-1 of user data in the state, version 6 the text.
    const matches = `contains([${address}.user_data, sha1(${address}.user_data)], ${recorded}.sha1)`;
    // Before Terraform 1.7, `nonsensitive` fails for a value that is not marked, e.g. of an imported instance.
    const isOfInstance = addExpressionLocal(
      this,
      "record_matches_instance",
      `nonsensitive(sensitive(${matches}))`,
    );
    const observed = addLocal(this, "in_ec2", {
      [USER_DATA]: `\${${isOfInstance} ? ${recorded}.settings["${USER_DATA}"] : "unknown"}`,
      "aws.instanceType": `\${${address}.instance_type}`,
      ...(amiId === undefined ? {} : { "aws.amiId": `\${${address}.ami}` }),
      "CA certificates": `\${lookup(${address}.tags, "${CAS_TAG}", "unknown")}`,
    });

    // Pinning the AMI that the instance already has is not a change.
    const ignored = amiId === undefined ? "" : ` if key != "aws.image"`;
    this.actual = addLocal(
      this,
      "of_instance",
      `\${merge({for key, value in ${recorded}.settings : key => value${ignored}}, ${observed})}`,
    );
    this.differences = this.addDifferences();
  }

  private addDifferences(): string {
    const { actual, defined } = this;
    const [before, after] = [actual, defined].map((settings) => `lookup(${settings}, key, "default")`);
    const keys = addExpressionLocal(this, "all_keys", `keys(merge(${actual}, ${defined}))`);
    const changed = addExpressionLocal(
      this,
      "changed_keys",
      `[for key in ${keys} : key if ${before} != ${after}]`,
    );
    const changes = addExpressionLocal(
      this,
      "old_and_new",
      `{for key in ${changed} : key => [${before}, ${after}]}`,
    );

    const texts = `[for key, values in ${changes} : format("%s %s → %s", trimprefix(key, "etcd.settings."), values...) if key != "${USER_DATA}"]`;
    const summary = `coalesce(join(", ", ${texts}), "the user data has changed")`;
    return addExpressionLocal(
      this,
      "differences",
      `length(${changed}) == 0 ? "" : ${addExpressionLocal(this, "change_summary", summary)}`,
    );
  }
}

function settingsInUserData(cluster: AwsCluster, member: AwsMember): Record<string, string> {
  const { release, initialClusterToken, source } = cluster.etcd;
  // The list of members has no effect on a member that has joined its cluster. Additions have their own key.
  const aws = { ...cluster.aws, cloudInit: resolveCloudInit() };
  const userData = renderUserData({ ...cluster, aws, members: [member] }, member);
  const settings = {
    ...namedSettings(parseEnvFile(renderEnvFile(cluster, member, { release, dataDir: "" }), "etcd.env")),
    "etcd.release": release,
    "etcd.source": source,
    "etcd.initialClusterToken": initialClusterToken,
    [USER_DATA]: digest(userData),
  };
  return Object.fromEntries(Object.entries(settings).map(([key, value]) => [key, escapeTemplate(value)]));
}

function additionsDigest({ aws }: AwsCluster): string {
  const files = renderAdditions(aws.cloudInit);
  return files.length === 0 ? "none" : digest(JSON.stringify(files));
}

const digest = (text: string): string => createHash("sha256").update(text).digest("hex").slice(0, 8);
