import * as z from "zod";
import { TARGETS, type Cluster } from "./cluster";
import { HOST_KEY, SSH_HOST, SSH_USER } from "./definition";
import { minorVersion } from "./etcd-release";
import type { Immutable } from "./value-types";

/** Schema of the Terraform output `etcd_cluster`, from which commands read what was deployed. */
const outputsSchema = z.object({
  // Incompatible changes need a new version.
  schemaVersion: z.literal(2),
  name: z.string(),
  target: z.enum(TARGETS),
  /**
   * The etcd version that members must run, e.g. `3.6.14`. If the user did not pin a release, this is a minor version
   * such as `3.6`, or is absent for a local cluster.
   */
  release: z.string().optional(),
  members: z.array(
    z.object({
      name: z.string(),
      peerUrl: z.string(),
      /** The member's client URL. */
      endpoint: z.string(),
      address: z.string(),
      sshHost: z.string().regex(SSH_HOST).optional(),
      hostKey: z.string().regex(HOST_KEY).optional(),
      /** The member's AWS resources, such as its EC2 instance ID. Absent for local and SSH clusters. */
      aws: z
        .object({
          instanceId: z.string(),
          networkInterfaceId: z.string(),
          dataVolumeId: z.string(),
          availabilityZone: z.string(),
          /** Terraform resource address of the member's EC2 instance. */
          resource: z.string().optional(),
          // The next three fields are not passed to the post-deploy health check.
          /** Current configuration of the member's EC2 instance, with keys such as `aws.instanceType`. */
          settings: z.record(z.string(), z.string()).optional(),
          /**
           * Configuration that the member's EC2 instance would get if it were replaced now, with keys such as
           * `aws.instanceType`.
           */
          definedSettings: z.record(z.string(), z.string()).optional(),
          /** When the root volume of the member's EC2 instance was created from the AMI. */
          installedAt: z.string().optional(),
        })
        .optional(),
    }),
  ),
  learners: z.array(z.string()),
  /** SSH user and port for the members' machines. Present only for the target `ssh`. */
  ssh: z.object({ user: z.string().regex(SSH_USER).optional(), port: z.number().optional() }).optional(),
  /** Paths of the operator's client TLS files, absolute or relative to the project. Absent for plain HTTP. */
  tls: z.object({ caFile: z.string(), certFile: z.string(), keyFile: z.string() }).optional(),
  /** The cluster's AWS resources. Absent on other targets. */
  aws: z
    .object({
      region: z.string(),
      vpcId: z.string(),
      subnetIds: z.array(z.string()),
      /** IDs of the subnets' route tables. For an existing VPC, this is the value of `aws.network.routeTableIds`. */
      routeTableIds: z.array(z.string()),
      securityGroupId: z.string(),
      bucket: z.string(),
      /** Whether the members can be reached through AWS Session Manager. */
      sessionManager: z.boolean().optional(),
      /** IPv4 ranges that may connect to the client port, from `aws.clientAccess` and calls of `allowFrom()`. */
      clientCidrs: z.array(z.string()).optional(),
    })
    .optional(),
});

export type ClusterOutputs = Immutable<z.infer<typeof outputsSchema>>;
export type MemberOutput = ClusterOutputs["members"][number];

/** The AWS part of the Terraform output `etcd_cluster`: mostly resource IDs, known only after the deploy. */
interface AwsOutputs extends NonNullable<ClusterOutputs["aws"]> {
  /** Each member's AWS resources, by member name. */
  readonly members: ReadonlyMap<string, NonNullable<MemberOutput["aws"]>>;
}

/** Name of the Terraform output that describes the deployed cluster. */
export const CLUSTER_OUTPUT = "etcd_cluster";

/** Builds the value of the Terraform output `etcd_cluster`, which describes the cluster and its members. */
export function outputsOf(cluster: Cluster, aws?: AwsOutputs): ClusterOutputs {
  const { release, isDefaultRelease } = cluster.etcd;
  return {
    schemaVersion: 2,
    name: cluster.name,
    target: cluster.target,
    // The patch of the default release is left out, because an update of this package can change it.
    ...(release === undefined ? {} : { release: isDefaultRelease ? minorVersion(release) : release }),
    members: cluster.members.map(({ name, peerUrl, clientUrl, address }, index) => {
      const { sshHost = address, hostKey } = cluster.target === "ssh" ? cluster.members[index]! : {};
      const ofAws = aws?.members.get(name);
      return {
        name,
        peerUrl,
        endpoint: clientUrl,
        address,
        ...(cluster.target === "ssh" && { sshHost, hostKey }),
        ...(ofAws === undefined ? {} : { aws: ofAws }),
      };
    }),
    learners: cluster.learners,
    ...(cluster.target === "ssh" && { ssh: cluster.ssh }),
    ...(cluster.tls === undefined ? {} : { tls: cluster.tls.operator }),
    ...(aws === undefined ? {} : { aws: withoutMembers(aws) }),
  };
}

const withoutMembers = ({ members: _, ...outputs }: AwsOutputs): NonNullable<ClusterOutputs["aws"]> =>
  outputs;

/** Returns the `ssh` arguments for connecting to a member's machine, e.g. `-p 2222 admin@10.0.0.11`. */
export function sshDestination(
  { address, sshHost = address }: Pick<MemberOutput, "address" | "sshHost">,
  { user, port }: NonNullable<ClusterOutputs["ssh"]>,
): string[] {
  return [
    ...(port === undefined ? [] : ["-p", String(port)]),
    user === undefined ? sshHost : `${user}@${sshHost}`,
  ];
}

/** Parses the Terraform output `etcd_cluster`; undefined if it is invalid or has an unsupported schema version. */
export function parseOutputs(value: unknown): ClusterOutputs | undefined {
  return outputsSchema.safeParse(value).data;
}
