import { DataAwsEbsVolume } from "@cdktf/provider-aws/lib/data-aws-ebs-volume";
import { DataAwsSsmParameter } from "@cdktf/provider-aws/lib/data-aws-ssm-parameter";
import { EbsVolume } from "@cdktf/provider-aws/lib/ebs-volume";
import { Eip } from "@cdktf/provider-aws/lib/eip";
import type { IamRole } from "@cdktf/provider-aws/lib/iam-role";
import { Instance } from "@cdktf/provider-aws/lib/instance";
import { NetworkInterface } from "@cdktf/provider-aws/lib/network-interface";
import { PlacementGroup } from "@cdktf/provider-aws/lib/placement-group";
import { VolumeAttachment } from "@cdktf/provider-aws/lib/volume-attachment";
import { Lazy, Token, type ITerraformDependable } from "cdktf";
import { Construct } from "constructs";
import type { AwsCluster } from "../../cluster/cluster";
import type { Image } from "../../cluster/definition-aws";
import type { Architecture } from "../../cluster/etcd-release";
import { EC2_ARCHITECTURES } from "../../cluster/instance-types";
import type { MemberOutput } from "../../cluster/outputs";
import { MACHINE } from "../../rendering/machine-layout";
import { renderUserData } from "../../rendering/member-files";
import { shareVolumeTags } from "../aspect-tags";
import { addLinesLocal } from "../hcl-string";
import { IGNORED_CHANGES, InstanceSettings } from "../instance-settings";
import { caDigest } from "../plan-checks/certificate-check";
import { hasDefaultTags } from "../plan-checks/default-tags";
import type { DeployedMembers } from "../plan-checks/deployed-members";
import { CAS_TAG, memberTags, REPLACES_TAG, tagsFor } from "../tags";
import { addMemberObjects } from "./bucket-objects";
import { addMemberRole, type MemberRoleProps } from "./member-role";
import type { MemberSubnet } from "./network";
import type { SecurityGroup } from "./security-group";

/**
 * Timeout for deleting a data volume, which includes its final snapshot. The provider's default of ten minutes is too
 * short for large databases.
 */
const SNAPSHOT_TIMEOUT = "60m";

export interface MemberInstanceProps extends MemberRoleProps {
  readonly deployed: DeployedMembers;
  readonly securityGroup: SecurityGroup;
  readonly amiId: string;
  /** Returns the cluster's definition. Call it at synthesis, so that it includes all `addCloudInit` additions. */
  readonly finalCluster: () => AwsCluster;
  /** Name of the spread placement group. @default - no placement group */
  readonly placementGroupName: string | undefined;
  /** Resources shared by all members that must exist before the instance boots, e.g. S3 objects and VPC endpoints. */
  readonly dependsOn: readonly ITerraformDependable[];
}

/** The AWS resources of one member. Its network interface and data volume are kept when its instance is replaced. */
export class MemberInstance extends Construct {
  /** The EC2 instance. Its ID changes when `roll` replaces it. */
  readonly instance: Instance;
  /** The role of the instance. You can attach more policies. */
  readonly role: IamRole;
  /** The volume with etcd's data. */
  readonly volume: EbsVolume;
  /** The network interface with the member's address. */
  readonly networkInterface: NetworkInterface;
  /** The attachment of the data volume, which is the last resource that a member needs to start. */
  readonly attachment: VolumeAttachment;
  /** The member's AWS details for the Terraform outputs, e.g. its EC2 instance ID, volume ID and zone. @internal */
  readonly outputs: NonNullable<MemberOutput["aws"]>;
  /**
   * Terraform expression for a text that lists how the EC2 instance differs from the cluster definition, e.g.
   * `aws.instanceType m7g.large → m7g.xlarge`. The text is empty if the instance is up to date. @internal
   */
  readonly pendingChanges: string;

  /** Creates the member's resources. @internal Only `EtcdCluster` creates members. */
  constructor(scope: Construct, id: string, props: MemberInstanceProps) {
    super(scope, id);
    const { cluster, member, network, storage, deployed } = props;
    const subnet = network.subnet(member.subnet);

    // The address and the data make up the member, so they are separate from the instance.
    this.networkInterface = this.addNetworkInterface(props, subnet);
    const publicAddress = this.addPublicAddress(props);
    this.volume = this.addDataVolume(props, subnet);

    // At its first boot, the instance uses its role to download its keys from the bucket.
    const { role, instanceProfile, policies } = addMemberRole(this, props);
    this.role = role;
    const objects = addMemberObjects(this, cluster, member, { storage, dataVolumeId: this.volume.id });
    const neededAtBoot = [...subnet.routes, ...publicAddress, ...policies, ...objects, ...props.dependsOn];

    // The user data is the cloud-init that writes etcd's env file and systemd unit. It is rendered at synthesis, after
    // the last `addCloudInit`, and stored as lines for readable diffs.
    const userData = addLinesLocal(this, "user_data", lazyUserData(props));
    this.instance = this.addInstance(props, { userData, profile: instanceProfile, dependsOn: neededAtBoot });
    // The provider applies the instance's `volume_tags` to the data volume too, which must keep its own tags.
    shareVolumeTags(this.volume, this.instance);
    deployed.addTerminationProtectionCheck(this.instance, member);

    // Terraform ignores changed settings, or it would stop all members at once. It reports them for `roll` instead.
    const settings = new InstanceSettings(this, "settings", { ...props, instance: this.instance, userData });
    this.pendingChanges = settings.differences;

    this.attachment = new VolumeAttachment(this, "data_attachment", {
      deviceName: MACHINE.deviceName,
      volumeId: this.volume.id,
      instanceId: this.instance.id,
      // Stops etcd and unmounts the file system before the volume is attached to another instance.
      stopInstanceBeforeDetaching: true,
    });
    this.outputs = this.addOutputs(subnet, settings);
  }

  private addNetworkInterface(props: MemberInstanceProps, subnet: MemberSubnet): NetworkInterface {
    const { cluster, member } = props;
    return new NetworkInterface(this, "interface", {
      description: `etcd member ${member.name} of ${cluster.name}`,
      subnetId: subnet.id,
      privateIps: [member.address],
      securityGroups: [props.securityGroup.id],
      tags: { ...memberTags(cluster, member), ...replacesTag(props) },
      ...(subnet.checks.length === 0 ? {} : { dependsOn: subnet.checks }),
      lifecycle: {
        // The address is part of the member list.
        preventDestroy: cluster.aws.preventDestroy,
        ignoreChanges: [`tags["${REPLACES_TAG}"]`],
        postcondition: [props.deployed.interfaceCondition(member)],
      },
    });
  }

  private addDataVolume({ cluster, member }: MemberInstanceProps, subnet: MemberSubnet): EbsVolume {
    const { aws } = cluster;
    return new EbsVolume(this, "data", {
      // Not the instance's zone: otherwise, a new instance would also replace the volume.
      // https://github.com/hashicorp/terraform/issues/3104
      availabilityZone: subnet.availabilityZone,
      type: "gp3",
      size: aws.dataVolume.sizeGiB,
      iops: aws.dataVolume.iops,
      throughput: aws.dataVolume.throughputMiBps,
      ...encryptionOf(cluster),
      finalSnapshot: aws.dataVolume.finalSnapshot,
      timeouts: { delete: SNAPSHOT_TIMEOUT },
      tags: memberTags(cluster, member, "-data"),
      lifecycle: { preventDestroy: aws.preventDestroy },
    });
  }

  private addInstance(
    props: MemberInstanceProps,
    {
      userData,
      profile,
      dependsOn,
    }: { userData: string; profile: string; dependsOn: ITerraformDependable[] },
  ): Instance {
    const { cluster, member, placementGroupName } = props;
    const { aws } = cluster;

    return new Instance(this, "instance", {
      ami: props.amiId,
      instanceType: aws.instanceType,
      networkInterface: [{ deviceIndex: 0, networkInterfaceId: this.networkInterface.id }],
      iamInstanceProfile: profile,
      ...(placementGroupName === undefined ? {} : { placementGroup: placementGroupName }),
      disableApiTermination: aws.terminationProtection,
      metadataOptions: { httpEndpoint: "enabled", httpTokens: "required", httpPutResponseHopLimit: 1 },
      rootBlockDevice: { volumeType: "gp3", volumeSize: aws.rootVolume.sizeGiB, ...encryptionOf(cluster) },
      // Not `tags` of the root volume: the provider adds them after the launch, which policies can forbid.
      // https://github.com/hashicorp/terraform-provider-aws/issues/41653
      volumeTags: memberTags(cluster, member, "-root"),
      ebsOptimized: true,
      // User data has no secrets. It is hidden because provider 6 would print its 340 lines for each member in a plan.
      userData: `\${sensitive(${userData})}`,
      tags: {
        ...memberTags(cluster, member),
        [CAS_TAG]: `\${${caDigest(this, cluster)}}`,
        ...replacesTag(props),
      },
      dependsOn,
      lifecycle: {
        ignoreChanges: Lazy.listValue({
          // The provider reads no tags here if there are `volumeTags`, and plans to change them to an empty map.
          produce: () => [...IGNORED_CHANGES, "root_block_device[0].tags", this.ignoredVolumeTags()],
        }),
        preventDestroy: aws.terminationProtection,
      },
    });
  }

  /** Returns the member's outputs, and adds the data source that they need. */
  private addOutputs(subnet: MemberSubnet, settings: InstanceSettings): MemberInstance["outputs"] {
    // The root volume shows the age of the system. Reading the AMI's date would fail once its owner deletes it.
    const rootVolume = new DataAwsEbsVolume(this, "root_volume", {
      filter: [{ name: "volume-id", values: [this.instance.rootBlockDevice.volumeId] }],
    });

    return {
      installedAt: rootVolume.createTime,
      instanceId: this.instance.id,
      networkInterfaceId: this.networkInterface.id,
      dataVolumeId: this.volume.id,
      availabilityZone: subnet.availabilityZone,
      resource: `aws_instance.${this.instance.friendlyUniqueId}`,
      settings: Token.asStringMap(`\${${settings.actual}}`),
      definedSettings: Token.asStringMap(`\${${settings.defined}}`),
    };
  }

  /** Returns the EC2 instance's `ignore_changes` entry that prevents a perpetual Terraform diff in `volume_tags`. */
  private ignoredVolumeTags(): string {
    // The provider reads the tags of all attached volumes into that one map, but leaves out its default tags. This
    // would cause a perpetual diff, or remove tags from the data volume.
    return hasDefaultTags(this) ? "volume_tags" : 'volume_tags["Name"]';
  }

  /**
   * Adds an Elastic IP if the members are public. It belongs to the network interface, so that it is kept when the
   * instance is replaced.
   */
  private addPublicAddress({ cluster, member, network }: MemberInstanceProps): ITerraformDependable[] {
    if (cluster.aws.network.internet !== "public") return [];
    const address = new Eip(this, "public_address", {
      domain: "vpc",
      networkInterface: this.networkInterface.id,
      associateWithPrivateIp: member.address,
      tags: memberTags(cluster, member),
      dependsOn: network.subnet(member.subnet).routes,
    });
    return [address];
  }
}

function encryptionOf({ aws }: AwsCluster) {
  const { kmsKeyId } = aws.dataVolume;
  return { encrypted: true, ...(kmsKeyId !== undefined && { kmsKeyId }) };
}

/**
 * Returns the tag `etcd-replaces`, with the ID of the member's current EC2 instance, or `none`. Terraform ignores
 * changes to this tag, so a plan contains that ID only if it replaces the tagged instance or network interface.
 */
function replacesTag({ deployed, member }: MemberInstanceProps) {
  return { [REPLACES_TAG]: `\${${deployed.instanceIdOf(member)}}` };
}

/**
 * Returns a function that renders the member's user data. The text is cached until the next `addCloudInit` call,
 * because CDKTF asks for it several times.
 */
function lazyUserData({ finalCluster, member }: MemberInstanceProps): () => string {
  let rendered: { cluster: AwsCluster; text: string } | undefined;
  return () => {
    const cluster = finalCluster();
    if (rendered?.cluster !== cluster) rendered = { cluster, text: renderUserData(cluster, member) };
    return rendered.text;
  };
}

/**
 * Adds a spread placement group, which puts EC2 instances on separate racks (at most seven per availability zone).
 * @see https://docs.aws.amazon.com/AWSEC2/latest/UserGuide/placement-strategies.html#placement-groups-spread
 */
export function addPlacementGroup(scope: Construct, cluster: AwsCluster): PlacementGroup {
  const name = `etcd-${cluster.name}`;
  // The group is free, and is created even if `aws.placement` is not `spread`: after a change of that key, instances
  // stay in the group until they are replaced.
  return new PlacementGroup(scope, "placement", { name, strategy: "spread", tags: tagsFor(cluster, name) });
}

/**
 * Returns, for each supported operating system, the name of the public SSM parameter with its latest AMI ID.
 * @see https://docs.aws.amazon.com/linux/al2023/ug/ec2.html#launch-via-aws-cli
 * @see https://wiki.debian.org/Cloud/AmazonEC2Image
 * @see https://documentation.ubuntu.com/aws/aws-how-to/instances/find-ubuntu-images/
 */
const amiParameters = (architecture: Architecture): Record<Image, string> => ({
  "amazon-linux-2023": `/aws/service/ami-amazon-linux-latest/al2023-ami-kernel-default-${EC2_ARCHITECTURES[architecture]}`,
  "debian-12": `/aws/service/debian/release/12/latest/${architecture}`,
  "debian-13": `/aws/service/debian/release/13/latest/${architecture}`,
  // The path contains the image's default volume type. The instance overrides it.
  "ubuntu-22.04": `/aws/service/canonical/ubuntu/server/22.04/stable/current/${architecture}/hvm/ebs-gp2/ami-id`,
  "ubuntu-24.04": `/aws/service/canonical/ubuntu/server/24.04/stable/current/${architecture}/hvm/ebs-gp3/ami-id`,
});

/** Returns the members' AMI ID: `aws.amiId` if set, otherwise the latest AMI of `aws.image`, looked up in SSM. */
export function addAmiLookup(scope: Construct, { aws }: AwsCluster): string {
  if (aws.amiId !== undefined) return aws.amiId;
  const name = amiParameters(aws.architecture)[aws.image];
  // The provider marks `value` as sensitive, which would hide the AMI in plans.
  return new DataAwsSsmParameter(scope, "ami", { name }).insecureValue;
}
