import { Annotations, TerraformDataSource, TerraformStack, type TerraformProvider } from "cdktf";
import { Construct } from "constructs";
import { managesAccess, type AwsCluster } from "../cluster/cluster";
import { withCloudInit } from "../cluster/define";
import type { CloudInitDefinition } from "../cluster/definition-cloud-init";
import { evenCountWarning, zoneWarning } from "../cluster/members";
import { outputsOf, type ClusterOutputs } from "../cluster/outputs";
import { plainHttpWarning } from "../cluster/plain-http";
import { dataVolumeWarning } from "../cluster/rules/sizing";
import { pkiWarnings } from "../pki/validate";
import { Account } from "./account";
import { keepUntagged } from "./aspect-tags";
import { peerOf, type ClientPeer } from "./client-peer";
import {
  addDependencies,
  clusterOf,
  type EtcdClusterProps,
  type ValidatedClusterProps,
} from "./cluster-props";
import { addOutputs, rollCommand, stackOption } from "./etcd-stack";
import { runAspectsInForeignStack } from "./foreign-stack";
import { addCertificateCheck } from "./plan-checks/certificate-check";
import { addDefaultTagsCheck } from "./plan-checks/default-tags";
import { DeployedMembers } from "./plan-checks/deployed-members";
import { addFixedSettings } from "./plan-checks/fixed-settings";
import { InstanceChecks } from "./plan-checks/instance-checks";
import { addInstanceTypeCheck } from "./plan-checks/instance-type-check";
import { RemovalLock } from "./plan-checks/removal-lock";
import { ZoneChecks } from "./plan-checks/zone-checks";
import { addPostDeployCheck } from "./post-deploy-check";
import { useProvider } from "./provider";
import { requireProviderVersion } from "./provider-versions";
import { addAlarms } from "./resources/alarms";
import { Storage } from "./resources/bucket";
import { addCaObjects, addProgramObjects, addTarballObjects } from "./resources/bucket-objects";
import { addClientCertificate, type ClientFiles } from "./resources/client-certificate";
import { addDnsRecords } from "./resources/dns-records";
import { addInterfaceEndpoints } from "./resources/interface-endpoints";
import {
  addAmiLookup,
  MemberInstance,
  addPlacementGroup,
  type MemberInstanceProps,
} from "./resources/member-instance";
import { addEc2TrustPolicy } from "./resources/member-role";
import { ExistingNetwork, type Network } from "./resources/network";
import { NewNetwork } from "./resources/new-network";
import { SecurityGroup } from "./resources/security-group";
import { addVpcRestrictions } from "./resources/vpc-restriction";
import { writeDefinition } from "./stack-definition";

/**
 * An etcd cluster on EC2. Each member has an instance, a fixed private address, an encrypted data volume and a role.
 * Members get their certificates, keys and etcd from a private bucket.
 *
 * The stack needs an `AwsProvider`, and Terraform 1.5 or newer, or OpenTofu. Unless `tls` is false or has your own
 * files, create the certificates before you deploy: `npx cdktf synth`, then
 * `npx cdktf-etcd pki init --stack cdktf.out/stacks/NAME`.
 *
 * The defaults create these billed resources: three m7g.large instances with 8 GiB root volumes and 20 GiB data
 * volumes, a KMS key, an S3 bucket, and two three-zone interface endpoints for `sessionManager`.
 * `network.internet: nat` adds a NAT gateway with a public address. `public` adds a public address per member, and
 * needs no interface endpoints.
 * https://calculator.aws
 *
 * @throws {DefinitionError} with all errors in the props
 */
export class EtcdCluster extends Construct {
  /** Client URLs, in the order of the members. */
  readonly endpoints: readonly string[];
  /** ID of the members' security group. You can add rules to it. */
  readonly securityGroupId: string;
  /** ID of the members' VPC. */
  readonly vpcId: string;
  /** IDs of the members' subnets. You can add other resources to them. */
  readonly subnetIds: readonly string[];
  /**
   * IDs of the subnets' route tables, e.g. for a route to a peered VPC. In an existing VPC, this equals
   * `aws.network.routeTableIds`.
   */
  readonly routeTableIds: readonly string[];
  /** The cluster's S3 bucket name. */
  readonly bucketName: string;
  /** ARN of the cluster's bucket. */
  readonly bucketArn: string;
  /** ARN of the KMS key that encrypts the bucket. */
  readonly bucketKeyArn: string;
  /** Each member's instance, role, volume and network interface, by member name. */
  readonly instances: ReadonlyMap<string, MemberInstance>;
  /** The Terraform outputs that `cdktf-etcd verify` reads. */
  readonly outputs: ClusterOutputs;
  private definition: AwsCluster;
  private readonly storage: Storage;
  private readonly securityGroup: SecurityGroup;
  private readonly provider: TerraformProvider | undefined;
  /** Terraform address of the check at the end of a deploy. */
  private readonly check: string | undefined;
  private readonly clientNames: string[] = [];

  constructor(scope: Construct, id: string, props: EtcdClusterProps | ValidatedClusterProps) {
    super(scope, id);

    const stackName = TerraformStack.of(this).node.id;
    // `stackOption` is the value of `--stack` for the commands in messages.
    const cluster = { ...clusterOf(this, props), stackName, stackOption: stackOption(this) };
    this.definition = cluster;
    this.provider = props.provider;

    runAspectsInForeignStack(TerraformStack.of(this));
    this.addWarnings();
    useProvider(this, cluster.aws.region, props.provider);
    addDependencies(this, props.dependsOn);
    this.node.addValidation({ validate: () => this.nameConflicts() });
    requireProviderVersion(this);

    // The stack of a cluster.yaml always contains its cluster.
    if (cluster.stackOption !== undefined) new RemovalLock(this, "lock", cluster);

    // Each plan first reads what exists in the account, so that it can fail before it harms a running cluster.
    addDefaultTagsCheck(this, "default_tags", cluster);
    const deployed = new DeployedMembers(this, "deployed", cluster);
    const account = new Account(this, "account", cluster.aws.region);

    // All members share one bucket, one network and one security group.
    this.storage = new Storage(this, "storage", cluster, account);
    const network = this.addNetwork(this.storage, account);
    this.securityGroup = new SecurityGroup(this, "security_group", cluster, network);

    this.instances = this.addMembers(account, network, deployed);
    this.addMemberChecks(deployed);
    addDnsRecords(this, cluster, network.vpcId);
    addAlarms(this, cluster, { account, storage: this.storage, instances: this.instances });

    this.endpoints = cluster.members.map(({ clientUrl }) => clientUrl);
    this.vpcId = network.vpcId;
    this.subnetIds = network.sharedSubnetIds;
    this.routeTableIds = network.routeTableIds;
    this.securityGroupId = this.securityGroup.id;
    this.bucketName = this.storage.bucketName;
    this.bucketArn = this.storage.bucketArn;
    this.bucketKeyArn = this.storage.kmsKeyArn;

    // The check at the end of the deploy and the commands find the cluster through its outputs.
    this.outputs = this.collectOutputs(network);
    if (cluster.postDeployCheck) {
      this.check = addPostDeployCheck(this, cluster, this.outputs, deployed.isEmpty);
    }
    const clusterOutput = addOutputs(this, cluster, this.outputs);
    // Commands with `--stack` have no cluster.yaml, so they read the definition from the stack's folder.
    writeDefinition(this, clusterOutput, this.clientNames);

    // A user's aspect may tag every block. In a data source, tags are a filter, so it would no longer find the subnets
    // or the deployed members.
    for (const node of this.node.findAll()) {
      if (TerraformDataSource.isTerraformDataSource(node)) keepUntagged(node);
    }
  }

  /** The validated cluster definition, including all members' addresses and any additions from {@link addCloudInit}. */
  get cluster(): AwsCluster {
    return this.definition;
  }

  /**
   * Adds files, packages and commands to the cloud-init of all members, after those from `aws.cloudInit` and earlier
   * calls. Run `cdktf-etcd roll` to update existing members. Synthesis fails if the user data exceeds 16 KiB.
   *
   * Commands must not reboot the machine or stop etcd. User data is in the plan and the state: do not add secrets.
   *
   * @throws {DefinitionError} with all issues, such as a reserved path or a CDKTF token
   */
  addCloudInit(additions: CloudInitDefinition): void {
    this.definition = withCloudInit(this.definition, additions);
  }

  /**
   * Opens the client port, and `etcd.metricsPort` if it is set, to a security group, a prefix list or an IPv4 range.
   *
   * Adds to `aws.clientAccess`. If that is unset, calling this removes the default rule that allows the whole new VPC.
   *
   * @throws {UsageError} if the peer is invalid, or a range that is wider than a /8
   */
  allowFrom(peer: ClientPeer): void {
    this.securityGroup.addClient(peerOf(this, peer, "client"));
  }

  /**
   * Opens only `etcd.metricsPort` to a scraper, e.g. Prometheus. This adds to `aws.metricsAccess`, and does not change
   * client access.
   *
   * @throws {UsageError} without `etcd.metricsPort`, or if the peer is invalid, or a range that is wider than a /8
   */
  allowMetricsFrom(peer: ClientPeer): void {
    this.securityGroup.addScraper(peerOf(this, peer, "metrics"));
  }

  /**
   * Uploads the certificate and key of an application to the cluster's bucket, and allows the application's role
   * to read them. `cdktf-etcd pki init --stack FOLDER` creates them. This does not open a port: see {@link allowFrom}.
   * Declare the application's keys in the prop `clients`.
   *
   * The role gets access only after the check at the end of the deploy, so the application must retry its download.
   *
   * @param name common name of the certificate, which is the application's user in etcd
   * @param role an `IamRole` or `DataAwsIamRole` in the cluster's AWS account, or its name
   * @throws {UsageError} if a name is invalid, reserved, already granted or not among the `clients`, or if `tls` is
   * false or has your own files
   */
  grantClient(name: string, role: string | { readonly name: string }): ClientFiles {
    const roleName = typeof role === "object" ? role.name : role;
    const client = { clientName: name, roleName, check: this.check };
    const files = addClientCertificate(this, this.cluster, this.storage, client);
    this.clientNames.push(name);
    return files;
  }

  private nameConflicts(): string[] {
    const { name, aws, tls } = this.cluster;
    for (const other of this.node.root.node.findAll()) {
      if (!(other instanceof EtcdCluster) || other === this || other.cluster.name !== name) continue;

      // Names of buckets, keys and roles consist of the name and the region, so the deploy would fail halfway.
      const isInSameRegion = other.provider === this.provider && other.cluster.aws.region === aws.region;
      if (isInSameRegion && TerraformStack.of(other) === TerraformStack.of(this)) {
        return [`the stack has another cluster with the name ${name} in ${aws.region}. Use a different name`];
      }

      // The folder depends only on the name, even in different stacks, regions and accounts.
      if (tls?.pkiFolder !== undefined && tls.pkiFolder === other.cluster.tls?.pkiFolder) {
        return [
          `this cluster and ${other.node.path} would share the CAs and private keys in ${tls.pkiFolder}. Change the name of the one that is not deployed yet`,
        ];
      }
    }
    return [];
  }

  private addWarnings(): void {
    const { cluster } = this;
    for (const { message, remedy } of pkiWarnings(cluster)) {
      Annotations.of(this).addWarning(`${message}: ${remedy}`);
    }

    for (const warningFor of [plainHttpWarning, evenCountWarning, zoneWarning, dataVolumeWarning]) {
      const warning = warningFor(cluster);
      if (warning !== undefined) Annotations.of(this).addWarning(warning);
    }

    if (!cluster.postDeployCheck && managesAccess(cluster)) {
      const omission = cluster.clients
        ? "a deploy does not apply auth and clients"
        : "the first deploy does not enable authentication";
      Annotations.of(this).addWarning(
        `with postDeployCheck: false, ${omission}: run \`${rollCommand(this)}\` after it`,
      );
    }
  }

  private addNetwork(storage: Storage, account: Account): Network {
    const { vpcId, cidr } = this.cluster.aws.network;
    const zoneChecks = new ZoneChecks(this, "zone_checks", this.cluster);
    if (vpcId !== undefined) return new ExistingNetwork(this, "network", this.cluster, { vpcId, zoneChecks });
    if (cidr === undefined) throw new TypeError("a new network has a CIDR");
    return new NewNetwork(this, "network", this.cluster, { storage, account, cidr, zoneChecks });
  }

  /** Creates the members, and everything that must exist before their first boot. */
  private addMembers(account: Account, network: Network, deployed: DeployedMembers) {
    const { cluster, storage, securityGroup } = this;
    const vpcEndpoints = addInterfaceEndpoints(this, cluster, network, securityGroup);
    const placement = addPlacementGroup(this, cluster);
    const programs = addProgramObjects(this, storage);

    const shared: Omit<MemberInstanceProps, "member"> = {
      cluster,
      deployed,
      network,
      restrictions: addVpcRestrictions(new Construct(this, "vpc_restriction"), cluster, network, storage),
      securityGroup,
      storage,
      trust: addEc2TrustPolicy(this, "trust", account),
      amiId: addAmiLookup(this, cluster),
      finalCluster: () => this.cluster,
      placementGroupName: cluster.aws.placement === "spread" ? placement.name : undefined,
      dependsOn: [
        addInstanceTypeCheck(this, cluster),
        programs,
        ...addCaObjects(this, cluster, storage),
        addFixedSettings(this, cluster, [programs]),
        addTarballObjects(this, cluster, { storage, deployedKeys: deployed.tarballKeys() }),
        // Without them, the agent of Session Manager would wait longer after each attempt.
        ...vpcEndpoints,
        ...securityGroup.outbound,
      ],
    };

    // Members have their own scope, because their names could conflict with other constructs.
    const scope = new Construct(this, "members");
    const members = new Map<string, MemberInstance>();
    for (const member of cluster.members) {
      members.set(member.name, new MemberInstance(scope, member.name, { ...shared, member }));
    }
    return members;
  }

  /**
   * Adds Terraform checks that span all members. They fail a plan if, for example, certificates are missing, or several
   * EC2 instances would be replaced at once.
   */
  private addMemberChecks(deployed: DeployedMembers): void {
    const instances = [...this.instances.values()].map(({ instance }) => instance);
    deployed.addParallelReplacementCheck(instances);
    deployed.addKnownTagsCheck(instances);

    addCertificateCheck(this, this.cluster, this.instances, deployed.caDigests());
    new InstanceChecks(this, "instances", this.cluster, this.instances, deployed);
  }

  private collectOutputs(network: Network): ClusterOutputs {
    const { aws } = this.cluster;
    return outputsOf(this.cluster, {
      region: aws.region,
      vpcId: this.vpcId,
      subnetIds: aws.network.subnets.map((subnet) => network.subnet(subnet).id),
      routeTableIds: this.routeTableIds,
      securityGroupId: this.securityGroupId,
      bucket: this.bucketName,
      sessionManager: aws.sessionManager,
      clientCidrs: this.securityGroup.clientCidrs,
      members: new Map([...this.instances].map(([name, { outputs }]) => [name, outputs])),
    });
  }
}
