/**
 * Fails plans that would harm the deployed members. Synthesis does not know what is deployed, so this file only writes
 * conditions, which Terraform evaluates during each plan.
 *
 * Data sources find the cluster's instances by their tags. Conditions compare their attributes and user data with the
 * definition, whose values are in locals or in the conditions themselves. For example, without its error message:
 *
 *     data "aws_instance" "deployed_instance" {
 *       for_each    = toset(data.aws_instances.deployed_instances.ids)
 *       instance_id = each.value
 *       lifecycle {
 *         postcondition {
 *           condition = (contains(local.deployed_names_in_definition, self.tags["etcd-member"])
 *             || !self.disable_api_termination)
 *         }
 *       }
 *     }
 *
 * Conditions cannot see the plan's actions, so a tag reveals replacements: see {@link DeployedMembers.instanceIdOf}.
 */
import { DataAwsInstance } from "@cdktf/provider-aws/lib/data-aws-instance";
import { DataAwsInstances } from "@cdktf/provider-aws/lib/data-aws-instances";
import { DataAwsNetworkInterfaces } from "@cdktf/provider-aws/lib/data-aws-network-interfaces";
import { DataAwsPartition } from "@cdktf/provider-aws/lib/data-aws-partition";
import type { Instance } from "@cdktf/provider-aws/lib/instance";
import { Lazy, TerraformIterator, TerraformStack, Token } from "cdktf";
import type { Postcondition, Precondition } from "cdktf";
import { Construct } from "constructs";
import type { AwsCluster, Member } from "../../cluster/cluster";
import {
  LINE_SUPPORT,
  parseReleaseOrLine,
  RELEASE_LINES,
  releaseChangeProblem,
} from "../../cluster/etcd-release";
import { memberAddresses } from "../../cluster/members";
import { MACHINE } from "../../rendering/machine-layout";
import { USER_DATA_PATTERNS } from "../../rendering/member-files";
import { REMOVES_MEMBERS_VARIABLE } from "../../terraform/deploy-variables";
import { tagsOf } from "../aspect-tags";
import { rollCommand } from "../etcd-stack";
import { addLocal, addExpressionLocal, addListLocal } from "../hcl-string";
import { CAS_TAG, CLUSTER_TAG, MEMBER_TAG, REPLACES_TAG } from "../tags";
import { TerraformData } from "../terraform-data";
import { unsetAccessConditions } from "./unset-access";

/** States in which an EC2 instance counts as existing. Replaced instances are `shutting-down` or `terminated`. */
const EXISTING = ["pending", "running", "stopping", "stopped"];

/**
 * Looks up the cluster's existing EC2 instances during each Terraform plan, and fails a plan that would harm them, e.g.
 * by deleting a member's data. During `terraform destroy`, these checks only warn.
 */
export class DeployedMembers extends Construct {
  /** Terraform address of the data source with the cluster's existing EC2 instances, a map by instance ID. */
  private readonly instances: string;
  /** Terraform expression for the IDs of the existing network interfaces of all members. */
  private readonly interfaceIds: string;
  private readonly names: string;
  /** AWS CLI command that turns termination protection off. The instance's ID must be appended. */
  private readonly disableProtection: string;
  /**
   * Advice shown when a plan fails because a deployed member is missing from the cluster definition: add it back, or
   * remove it with `cdktf-etcd roll`. The string is a Terraform template.
   */
  private readonly keepOrRemove: string;

  constructor(
    scope: Construct,
    id: string,
    private readonly cluster: AwsCluster,
  ) {
    super(scope, id);
    this.disableProtection = `aws ec2 modify-instance-attribute --region ${cluster.aws.region} --no-disable-api-termination --instance-id`;
    const names = cluster.members.map(({ name }) => name);
    this.names = addLocal(this, "names_in_definition", names);

    // Terraform does not wrap lines that start with a space, so the command can be copied.
    const advice = [
      "To keep the member, add it to the definition again. To remove it, run this first:",
      `  ${rollCommand(this)}`,
    ];
    this.keepOrRemove = `\${join("\\n\\n", ${addLocal(this, "removal_advice", advice)})}`;

    // The lookup is by tag, so it includes members that were dropped from the definition.
    const found = new DataAwsInstances(this, "instances", {
      instanceTags: { [CLUSTER_TAG]: cluster.name },
      filter: [{ name: "tag-key", values: [MEMBER_TAG] }],
      instanceStateNames: EXISTING,
    });
    const ids = TerraformIterator.fromList(found.ids);
    const instances = new DataAwsInstance(this, "instance", {
      forEach: ids,
      instanceId: ids.value as string,
      fetchUserData: true,
      lifecycle: {
        postcondition: [
          ...this.removalConditions(),
          this.addZoneCheck(),
          this.tlsCondition(),
          this.volumeSizeCondition(),
        ],
      },
    });
    this.instances = `data.aws_instance.${instances.friendlyUniqueId}`;
    this.interfaceIds = this.addInterfaceLookup("interfaces", "tag-key", [MEMBER_TAG]);

    // Conditions need a block. This one sends no request, and does not depend on resources whose plan may fail.
    new DataAwsPartition(this, "members", {
      lifecycle: {
        precondition: [
          this.addAddressCheck(),
          this.addTerminatedMemberCheck(names),
          this.addReleaseCheck(),
          ...unsetAccessConditions(cluster, this.isEmpty),
        ],
      },
    });

    // An override, because all clusters of a stack share it.
    TerraformStack.of(this).addOverride(`variable.${REMOVES_MEMBERS_VARIABLE}`, {
      default: false,
      description: "Only for cdktf-etcd, which removes members from etcd before Terraform deletes them",
    });
  }

  /** Terraform expression for whether the plan found no member. A member keeps its interface without an instance. */
  get isEmpty(): string {
    return `length(${this.interfaceIds}) == 0`;
  }

  /** Makes `terraform plan` fail for a deployed cluster if a tag of an EC2 instance is "known after apply". */
  addKnownTagsCheck(instances: readonly Instance[]): void {
    // The tags of a cluster.yaml are plain text.
    if (this.cluster.stackOption === undefined) return;

    // An aspect can add tags until synthesis.
    const values = Lazy.anyValue({ produce: () => instances.map(tagsOf) });
    const zero = `min(0, length(sha1(jsonencode(${addLocal(this, "tag_values", values)}))))`;
    // An unknown tag would make Terraform defer the safety checks that read tags until apply.
    // One unknown value makes all tags unknown, including REPLACES_TAG. Conditions cannot test for unknown values, so
    // this check uses a `count`, which Terraform requires to be known.
    new DataAwsPartition(this, "tags_of_a_running_cluster_must_be_known", {
      count: Token.asNumber(`\${length(${this.instances}) == 0 ? 0 : ${zero}}`),
    });
  }

  /**
   * Returns postconditions that stop Terraform from deleting a member by accident. They fail if a member is no longer
   * in the cluster definition, but its EC2 instance still has a data volume attached or termination protection on.
   * @see https://developer.hashicorp.com/terraform/language/meta-arguments/lifecycle#prevent_destroy
   */
  private removalConditions(): Postcondition[] {
    // `prevent_destroy` cannot do this: Terraform ignores it once a resource is gone from the configuration. An
    // intended removal passes, because `roll` detaches the volume once the member has left etcd.
    const volumes = `\${join(" ", self.ebs_block_device[*].volume_id)}`;
    const isDefined = `contains(${this.names}, self.tags["${MEMBER_TAG}"])`;
    const subject = `Member \${self.tags["${MEMBER_TAG}"]} is no longer in the definition, but its instance \${self.id}`;
    return [
      {
        condition: `\${${isDefined} || var.${REMOVES_MEMBERS_VARIABLE} || !contains(self.ebs_block_device[*].device_name, "${MACHINE.deviceName}")}`,
        errorMessage: `${subject} is \${self.instance_state}. This deploy would delete the instance and its data volume ${volumes}.\n\n${this.keepOrRemove}`,
      },
      {
        condition: `\${${isDefined} || !self.disable_api_termination}`,
        errorMessage: `${subject} has termination protection. To turn that off, run:\n\n  ${this.disableProtection} \${self.id}`,
      },
    ];
  }

  /** Returns a Terraform expression for the IDs of the cluster's network interfaces that match a filter. */
  private addInterfaceLookup(id: string, name: string, values: string[]): string {
    const filter = [
      { name: `tag:${CLUSTER_TAG}`, values: [this.cluster.name] },
      { name, values },
    ];
    return `data.aws_network_interfaces.${new DataAwsNetworkInterfaces(this, id, { filter }).friendlyUniqueId}.ids`;
  }

  /**
   * Returns a precondition that fails the Terraform plan if a member was deleted from the definition after its EC2
   * instance was terminated. Such a member still counts toward the quorum, so it must be removed from etcd first.
   */
  private addTerminatedMemberCheck(names: string[]): Precondition {
    // A member without an instance is found by its network interface.
    const defined = this.addInterfaceLookup("defined_interfaces", `tag:${MEMBER_TAG}`, names);
    const interfaces = addExpressionLocal(
      this,
      "count_of_interfaces_to_delete",
      `length(${this.interfaceIds}) - length(${defined})`,
    );

    const instances = addExpressionLocal(
      this,
      "instances_to_delete",
      `[for instance in ${this.instances} : instance.id if !contains(${this.names}, instance.tags["${MEMBER_TAG}"])]`,
    );
    return {
      condition: `\${var.${REMOVES_MEMBERS_VARIABLE} || ${interfaces} <= length(${instances})}`,
      errorMessage: `A member without an instance is no longer in the definition. This deploy would delete its data volume.\n\n${this.keepOrRemove}`,
    };
  }

  /**
   * Returns a precondition that fails the plan if a deployed member's IP address would change, or go to a new member.
   * This can happen by accident, because default addresses depend on the order of `members`.
   */
  private addAddressCheck(): Precondition {
    const { cluster } = this;
    const used = addLocal(
      this,
      "address_by_member",
      `\${merge([for instance in ${this.instances} : { (instance.tags["${MEMBER_TAG}"]) = instance.private_ip }]...)}`,
    );
    const wanted = cluster.members.map(({ address }) => address);
    const defined = addLocal(this, "addresses_in_definition", wanted);

    const possible = cluster.members.map(
      ({ name, address, subnet }) =>
        `lookup(${used}, "${name}", contains(values(${used}), "${address}") ? "A FREE ADDRESS IN ${memberAddresses(cluster, subnet).range}" : "${address}")`,
    );
    const addresses = addListLocal(this, "addresses_to_keep", possible);

    const format = `formatlist("    - { name: %s, address: %s }", ${this.names}, ${addresses})`;
    const lines = addExpressionLocal(this, "address_advice", format);
    return {
      condition: `\${join(",", ${addresses}) == join(",", ${defined})}`,
      errorMessage: `Members cannot change their addresses, and a new or renamed member needs an unused one. If you changed the network, undo that. Otherwise, set the addresses in the definition:\n\n  members:\n\${join("\\n", ${lines})}`,
    };
  }

  /**
   * Returns a postcondition that a deployed member stays in its availability zone, which its EBS volume cannot leave.
   */
  private addZoneCheck(): Postcondition {
    const byAddress = this.cluster.members.map(({ address, subnet }) => [address, subnet.availabilityZone]);
    const zones = addLocal(this, "zones_in_definition", Object.fromEntries(byAddress));
    return {
      condition: `\${lookup(${zones}, self.private_ip, self.availability_zone) == self.availability_zone}`,
      errorMessage: `aws.network.subnets: member \${self.tags["${MEMBER_TAG}"]} has its data in \${self.availability_zone}, and cannot move to another availability zone. Add a subnet with a new member instead.`,
    };
  }

  /**
   * Returns a postcondition that fails the plan if the definition turns TLS on or off for a deployed cluster.
   * This is because the first member to switch would lose the connection to its peers.
   */
  private tlsCondition(): Postcondition {
    const { tls, name } = this.cluster;
    const scheme = tls === undefined ? "http" : "https";
    const before = tls === undefined ? "with TLS" : "without TLS";
    const undo = tls === undefined ? "Remove tls: false" : "Set tls: false";

    const deployed = `regex("${USER_DATA_PATTERNS.peerScheme}", base64decode(self.user_data_base64))[0]`;
    return {
      condition: `\${try(${deployed}, "${scheme}") == "${scheme}"}`,
      errorMessage: `tls: member \${self.tags["${MEMBER_TAG}"]} was deployed ${before}, which cannot be changed in a running cluster.\n\n${undo} to keep cluster ${name}, or deploy a cluster with another name, and copy the keys.`,
    };
  }

  /** Returns a postcondition that fails the plan if a data volume would shrink, which EBS would reject mid-apply. */
  private volumeSizeCondition(): Postcondition {
    const { sizeGiB } = this.cluster.aws.dataVolume;
    const size = `max(0, [for device in self.ebs_block_device : device.volume_size if device.device_name == "${MACHINE.deviceName}"]...)`;
    return {
      condition: `\${${size} <= ${sizeGiB}}`,
      errorMessage: `aws.dataVolume.size: member \${self.tags["${MEMBER_TAG}"]} has a data volume of \${${size}}GiB, which cannot shrink to ${sizeGiB}GiB.`,
    };
  }

  /**
   * Returns a precondition that fails the plan if etcd does not support the upgrade or downgrade from the deployed
   * members' releases to the release in the definition.
   */
  private addReleaseCheck(): Precondition {
    // User data contains the name of the tarball that was installed when the instance was created.
    const releases = addLocal(
      this,
      "etcd_releases",
      `\${flatten([for instance in ${this.instances} : try(regex("${USER_DATA_PATTERNS.release}", base64decode(instance.user_data_base64)), []) if contains(${this.names}, instance.tags["${MEMBER_TAG}"])])}`,
    );

    const patch = `tonumber(split(".", release)[2])`;
    // Terraform knows the members' releases, this program does not: it checks one release of each kind.
    const kinds = RELEASE_LINES.flatMap((line) => {
      const { leaveFrom } = LINE_SUPPORT[line];
      const release = `${line}.0`;
      const isOfLine = `startswith(release, "${line}.")`;
      if (leaveFrom === undefined) return [{ release, condition: isOfLine }];
      const first = parseReleaseOrLine(leaveFrom).patch;
      return [
        { release, condition: `${isOfLine} && ${patch} < ${first}` },
        { release: leaveFrom, condition: `${isOfLine} && ${patch} >= ${first}` },
      ];
    });

    const texts = kinds.map(({ release }) => {
      const problem = releaseChangeProblem(release, this.cluster.etcd.release);
      const text = problem && `etcd.release: ${problem.message}.\n\nTo fix this, ${problem.remedy}.`;
      return [release, text?.replaceAll(release, "RELEASE") ?? ""];
    });
    const messages = addLocal(this, "upgrade_error_texts", Object.fromEntries(texts));

    const byKind = kinds.map(
      ({ release, condition }) =>
        `[for release in ${releases} : replace(${messages}["${release}"], "RELEASE", release) if ${condition}]`,
    );
    const problems = addListLocal(this, "upgrade_errors", byKind);
    // The oldest release is relevant, because the cluster version is that of the oldest member.
    const problem = addExpressionLocal(this, "first_upgrade_error", `concat(flatten(${problems}), [""])[0]`);
    return { condition: `\${${problem} == ""}`, errorMessage: `\${${problem}}` };
  }

  /** Returns a Terraform expression for the S3 keys of the etcd tarballs named in the deployed members' user data. */
  tarballKeys(): string {
    const key = `regex("${USER_DATA_PATTERNS.tarballKey}", base64decode(instance.user_data_base64))`;
    return `flatten([for instance in ${this.instances} : try(${key}, [])])`;
  }

  /** Returns a Terraform expression for the digests of the CAs that the members trust. */
  caDigests(): string {
    return `compact([for instance in ${this.instances} : lookup(instance.tags, "${CAS_TAG}", "")])`;
  }

  /** Returns a Terraform expression for the ID of a member's existing EC2 instance, or `"none"` if it has none. */
  instanceIdOf({ name }: Pick<Member, "name">): string {
    // The ID goes into the tag REPLACES_TAG, which is in `ignore_changes`. So the planned tag equals this ID only if
    // the plan replaces the instance. Conditions have no other way to detect a replacement.
    return `try([for instance in ${this.instances} : instance.id if instance.tags["${MEMBER_TAG}"] == "${name}"][0], "none")`;
  }

  /**
   * Returns a Terraform postcondition for a member's network interface, which fails a plan that would create an already
   * deployed member from scratch.
   */
  interfaceCondition({ name }: Member): Postcondition {
    return {
      // This catches a renamed or moved construct, for which Terraform would delete and recreate all resources in spite
      // of `prevent_destroy`.
      condition: `\${!contains([for instance in ${this.instances} : instance.id], lookup(self.tags, "${REPLACES_TAG}", ""))}`,
      errorMessage: `Member ${name} already has an instance, but this deploy would create the member again, and could delete its data. Undo the change of its network, or of the ID or scope of the EtcdCluster. If the cluster was deployed with a different Terraform state, use that state: see docs/aws.md#the-state of cdktf-etcd.`,
    };
  }

  /**
   * Fails a plan that would replace the instances of several running members at once, e.g. because of `-replace` or a
   * change of their network or disks.
   */
  addParallelReplacementCheck(instances: readonly Instance[]): void {
    const tags = instances.map(
      ({ friendlyUniqueId }) => `lookup(aws_instance.${friendlyUniqueId}.tags, "${REPLACES_TAG}", "")`,
    );
    const ids = addListLocal(this, "instances_to_replace", tags);
    // Instances without a data volume are left from an interrupted deploy.
    const names = addExpressionLocal(
      this,
      "members_to_replace",
      `sort([for instance in ${this.instances} : instance.tags["${MEMBER_TAG}"] if instance.instance_state == "running" && length(instance.ebs_block_device) > 0 && contains(${ids}, instance.id)])`,
    );

    const precondition = {
      condition: `\${length(${names}) <= 1}`,
      errorMessage: `This deploy would replace the instances of \${join(", ", ${names})} at the same time. The network and the encryption of a running cluster cannot be changed. To replace instances one at a time, run:\n\n  ${rollCommand(this)} --all`,
    };
    new TerraformData(this, "one_at_a_time", {
      triggersReplace: {},
      lifecycle: { precondition: [precondition] },
    });
  }

  /**
   * Fails a plan that would replace an EC2 instance that has termination protection. Otherwise, Terraform would stop
   * the member and detach its volume, and only then fail to terminate the instance.
   * @see https://github.com/hashicorp/terraform-provider-aws/pull/43722
   */
  addTerminationProtectionCheck(instance: Instance, { name }: Member): void {
    const ids = addExpressionLocal(
      instance,
      "ids_with_termination_protection",
      `[for instance in ${this.instances} : instance.id if instance.disable_api_termination && instance.tags["${MEMBER_TAG}"] == "${name}"]`,
    );
    // AWS provider 6.8 and later need this check. Version 5 turns termination protection off by itself.
    instance.lifecycle = {
      ...instance.lifecycle,
      postcondition: [
        {
          condition: `\${!contains(${ids}, lookup(self.tags, "${REPLACES_TAG}", ""))}`,
          errorMessage: `The instance of member ${name} cannot be replaced while it has termination protection in EC2. To turn that off, deploy without replacing it, or run:\n\n  ${this.disableProtection} \${join(" ", ${ids})}`,
        },
      ],
    };
  }
}
