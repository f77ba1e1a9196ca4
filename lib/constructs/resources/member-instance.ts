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
import type { MemberOutput } from "../../cluster/outputs";
import { MACHINE } from "../../rendering/machine-layout";
import { renderUserData } from "../../rendering/user-data";
import { shareVolumeTags } from "../aspect-tags";
import { memberObjects } from "./bucket-objects";
import { casDigest } from "../plan-checks/certificate-check";
import { hasDefaultTags } from "../plan-checks/default-tags";
import type { DeployedMembers } from "../plan-checks/deployed-members";
import { joinedLines } from "../hcl-string";
import { IGNORED_CHANGES, InstanceSettings } from "../instance-settings";
import { memberRole, type MemberRoleProps } from "./member-role";
import type { SecurityGroup } from "./security-group";
import { CAS_TAG, memberTags, REPLACES_TAG, tagsFor } from "../tags";

/** The provider's default of ten minutes is too short for snapshots of large databases. */
const SNAPSHOT_TIMEOUT = "60m";

export interface MemberInstanceProps extends MemberRoleProps {
  readonly deployed: DeployedMembers;
  readonly securityGroup: SecurityGroup;
  readonly amiId: string;
  /** The cluster with all additions to cloud-init, which are only complete at synthesis. */
  readonly latest: () => AwsCluster;
  /** Name of the spread placement group. @default - no placement group */
  readonly placementGroupName: string | undefined;
  /** Other resources that the instance needs when it starts. */
  readonly dependsOn: readonly ITerraformDependable[];
}

/**
 * One member. Its network interface and data volume are kept when its instance is replaced.
 */
export class MemberInstance extends Construct {
  /** The EC2 instance. Its ID changes when `roll` replaces it. */
  readonly instance: Instance;
  /** The role of the instance. You can attach more policies. */
  readonly role: IamRole;
  /** The volume with etcd's data. */
  readonly volume: EbsVolume;
  /** The network interface with the member's address. */
  readonly networkInterface: NetworkInterface;
  /** The last resource that a member needs to start. */
  readonly attachment: VolumeAttachment;
  /** @internal IDs for the stack's outputs. */
  readonly outputs: NonNullable<MemberOutput["aws"]>;
  /** @internal Terraform expression for a text that names the outdated settings of the instance; empty without any. */
  readonly pendingChanges: string;

  /** @internal Only `EtcdCluster` creates members. */
  constructor(scope: Construct, id: string, props: MemberInstanceProps) {
    super(scope, id);
    const { cluster, member, network, storage, placementGroupName } = props;
    const { aws } = cluster;
    const encryption = {
      encrypted: true,
      ...(aws.dataVolume.kmsKeyId === undefined ? {} : { kmsKeyId: aws.dataVolume.kmsKeyId }),
    };

    const replaces = { [REPLACES_TAG]: `\${${props.deployed.instanceIdOf(member)}}` };
    const subnet = network.subnet(member.subnet);
    const networkInterface = new NetworkInterface(this, "interface", {
      description: `etcd member ${member.name} of ${cluster.name}`,
      subnetId: subnet.id,
      privateIps: [member.address],
      securityGroups: [props.securityGroup.id],
      tags: { ...memberTags(cluster, member), ...replaces },
      ...(subnet.checks.length === 0 ? {} : { dependsOn: subnet.checks }),
      lifecycle: {
        // The address is part of the member list.
        preventDestroy: aws.preventDestroy,
        ignoreChanges: [`tags["${REPLACES_TAG}"]`],
        postcondition: [props.deployed.keepsInterface(member)],
      },
    });
    const routes = [...subnet.routes, ...this.publicAddress(props, networkInterface)];

    const volume = new EbsVolume(this, "data", {
      // Not the instance's zone: otherwise, a new instance would also replace the volume.
      // https://github.com/hashicorp/terraform/issues/3104
      availabilityZone: subnet.availabilityZone,
      type: "gp3",
      size: aws.dataVolume.sizeGiB,
      iops: aws.dataVolume.iops,
      throughput: aws.dataVolume.throughputMiBps,
      ...encryption,
      finalSnapshot: aws.dataVolume.finalSnapshot,
      timeouts: { delete: SNAPSHOT_TIMEOUT },
      tags: memberTags(cluster, member, "-data"),
      lifecycle: { preventDestroy: aws.preventDestroy },
    });

    const { role, instanceProfile, policies } = memberRole(this, props);
    this.role = role;
    this.volume = volume;
    this.networkInterface = networkInterface;
    const objects = memberObjects(this, cluster, member, { storage, dataVolumeId: volume.id });

    const userData = joinedLines(this, "user_data", lazyUserData(props));
    this.instance = new Instance(this, "instance", {
      ami: props.amiId,
      instanceType: aws.instanceType,
      networkInterface: [{ deviceIndex: 0, networkInterfaceId: networkInterface.id }],
      iamInstanceProfile: instanceProfile,
      ...(placementGroupName === undefined ? {} : { placementGroup: placementGroupName }),
      disableApiTermination: aws.terminationProtection,
      metadataOptions: { httpEndpoint: "enabled", httpTokens: "required", httpPutResponseHopLimit: 1 },
      rootBlockDevice: {
        volumeType: "gp3",
        volumeSize: aws.rootVolume.sizeGiB,
        ...encryption,
      },
      // Not `tags` of the root volume: the provider adds them after the launch, which policies can forbid.
      // https://github.com/hashicorp/terraform-provider-aws/issues/41653
      volumeTags: memberTags(cluster, member, "-root"),
      ebsOptimized: true,
      // It has no secrets. The stack has its lines, and provider 6 would repeat all 340 for each member in the plan.
      userData: `\${sensitive(${userData})}`,
      tags: {
        ...memberTags(cluster, member),
        [CAS_TAG]: `\${${casDigest(this, cluster)}}`,
        ...replaces,
      },
      dependsOn: [...routes, ...policies, ...objects, ...props.dependsOn],
      lifecycle: {
        ignoreChanges: Lazy.listValue({
          // The provider reads no tags here if there are `volumeTags`, and plans to change them to an empty map.
          produce: () => [...IGNORED_CHANGES, "root_block_device[0].tags", this.ignoredVolumeTags()],
        }),
        preventDestroy: aws.terminationProtection,
      },
    });
    shareVolumeTags(volume, this.instance);
    props.deployed.preventReplacementIfProtected(this.instance, member);
    const settings = new InstanceSettings(this, "settings", {
      cluster,
      member,
      instance: this.instance,
      userData,
      latest: props.latest,
    });
    this.pendingChanges = settings.differences;

    this.attachment = new VolumeAttachment(this, "data_attachment", {
      deviceName: MACHINE.deviceName,
      volumeId: volume.id,
      instanceId: this.instance.id,
      // Stops etcd and unmounts the file system before the volume is attached to another instance.
      stopInstanceBeforeDetaching: true,
    });
    // Not the date of the AMI: its owner can delete it, and then reading it would fail.
    const rootVolume = new DataAwsEbsVolume(this, "root_volume", {
      filter: [{ name: "volume-id", values: [this.instance.rootBlockDevice.volumeId] }],
    });
    this.outputs = {
      installedAt: rootVolume.createTime,
      instanceId: this.instance.id,
      networkInterfaceId: networkInterface.id,
      dataVolumeId: volume.id,
      availabilityZone: subnet.availabilityZone,
      resource: `aws_instance.${this.instance.friendlyUniqueId}`,
      settings: Token.asStringMap(`\${${settings.actual}}`),
      definedSettings: Token.asStringMap(`\${${settings.defined}}`),
    };
  }

  /**
   * The provider reads the tags of all attached volumes as one map, and leaves out its default tags. With default tags,
   * plans would therefore never be empty, or remove tags from the data volume.
   */
  private ignoredVolumeTags(): string {
    return hasDefaultTags(this) ? "volume_tags" : 'volume_tags["Name"]';
  }

  /** Belongs to the network interface, so that it is kept when the instance is replaced. */
  private publicAddress(
    { cluster, member, network }: MemberInstanceProps,
    networkInterface: NetworkInterface,
  ): ITerraformDependable[] {
    if (cluster.aws.network.internet !== "public") return [];
    const address = new Eip(this, "public_address", {
      domain: "vpc",
      networkInterface: networkInterface.id,
      associateWithPrivateIp: member.address,
      tags: memberTags(cluster, member),
      dependsOn: network.subnet(member.subnet).routes,
    });
    return [address];
  }
}

/** CDKTF asks for the text several times, but it is only rendered again if there are new additions. */
function lazyUserData({ latest, member }: MemberInstanceProps): () => string {
  let rendered: { cluster: AwsCluster; text: string } | undefined;
  return () => {
    const cluster = latest();
    if (rendered?.cluster !== cluster) rendered = { cluster, text: renderUserData(cluster, member) };
    return rendered.text;
  };
}

/**
 * A group whose instances run on separate racks, with at most seven instances per zone. It is free, and also exists if
 * the definition does not use it, because members leave it one at a time.
 * @see https://docs.aws.amazon.com/AWSEC2/latest/UserGuide/placement-strategies.html#placement-groups-spread
 */
export function placementGroup(scope: Construct, cluster: AwsCluster): PlacementGroup {
  const name = `etcd-${cluster.name}`;
  return new PlacementGroup(scope, "placement", { name, strategy: "spread", tags: tagsFor(cluster, name) });
}

/**
 * Public parameters with the ID of the latest AMI.
 * @see https://docs.aws.amazon.com/linux/al2023/ug/ec2.html#launch-via-aws-cli
 * @see https://wiki.debian.org/Cloud/AmazonEC2Image
 * @see https://documentation.ubuntu.com/aws/aws-how-to/instances/find-ubuntu-images/
 */
const amiParameters = (architecture: Architecture): Record<Image, string> => ({
  "amazon-linux-2023": `/aws/service/ami-amazon-linux-latest/al2023-ami-kernel-default-${architecture === "amd64" ? "x86_64" : architecture}`,
  "debian-12": `/aws/service/debian/release/12/latest/${architecture}`,
  "debian-13": `/aws/service/debian/release/13/latest/${architecture}`,
  // The path contains the image's default volume type. The instance overrides it.
  "ubuntu-22.04": `/aws/service/canonical/ubuntu/server/22.04/stable/current/${architecture}/hvm/ebs-gp2/ami-id`,
  "ubuntu-24.04": `/aws/service/canonical/ubuntu/server/24.04/stable/current/${architecture}/hvm/ebs-gp3/ami-id`,
});

/** The AMI in the definition, or the latest one for its image and architecture. */
export function amiId(scope: Construct, { aws }: AwsCluster): string {
  if (aws.amiId !== undefined) return aws.amiId;
  const name = amiParameters(aws.architecture)[aws.image];
  // The provider marks `value` as sensitive, which would hide the AMI in plans.
  return new DataAwsSsmParameter(scope, "ami", { name }).insecureValue;
}
