import { appendFile } from "node:fs/promises";
import {
  bucketName,
  dataVolumeKey,
  memberPrefix,
  PROGRAM_PREFIX,
  replyKeys,
  RESTORE_KEYS,
  STATUS_PREFIX,
  statusPrefix,
  tarballKey,
} from "../../../lib/cluster/bucket";
import type { AwsCluster, AwsMember } from "../../../lib/cluster/cluster";
import { runProgram } from "../../../lib/common/run-program";
import { programs } from "../../../lib/rendering/programs";
import { renderMemberFiles } from "../../../lib/rendering/member-files";
import { readBack } from "../../support/aws/aws-state";
import type { AwsAnswer } from "../../support/aws/boto-session";
import { ACCOUNT_ID, Emulator } from "../../support/aws/emulator";
import { makeRole } from "../../support/aws/test-role";
import { TestVpc } from "../../support/aws/test-vpc";
import { s3HostName } from "../../support/lab/services/aws-names";
import { Ec2Services, type S3Connectivity } from "../../support/lab/services/ec2-services";
import { NetworkNamespace } from "../../support/network/network-namespace";
import { PrivateMachine } from "../../support/private-machine";

/** Instance profile with a role that EC2 cannot assume. */
export const STRANGERS_PROFILE = `arn:aws:iam::${ACCOUNT_ID}:instance-profile/stranger`;

/** Range of the network with the members of the test definitions. */
const VPC_CIDR = "10.40.0.0/16";

/** Address of the router between the instances. */
const ROUTER_ADDRESS = "10.255.0.1";

/** Path on the machines. */
const CA_FILE = "/etc/s3-ca.crt";

/**
 * The EC2 environment of a cluster's machines: a network with their addresses, the metadata service with a role for
 * each machine, and the cluster's bucket. The emulator checks signatures, policies and the permission for the KMS key.
 */
export class Ec2Surroundings {
  private constructor(
    private readonly cluster: AwsCluster,
    private readonly router: NetworkNamespace,
    /** Network namespaces of the members' instances. */
    private readonly namespaces: readonly NetworkNamespace[],
    readonly emulator: Emulator,
    /** The metadata service and S3. */
    readonly services: Ec2Services,
  ) {}

  static async create(cluster: AwsCluster): Promise<Ec2Surroundings> {
    const router = await NetworkNamespace.create();
    const namespaces: NetworkNamespace[] = [];
    try {
      await inNamespace(router, "sysctl -qw net.ipv4.ip_forward=1");
      for (const { address } of cluster.members) {
        const namespace = await NetworkNamespace.create();
        namespaces.push(namespace);
        await connect(router, namespace, address, namespaces.length);
      }
      const emulator = await Emulator.start(router, cluster.aws.region);
      await makeBucketAndInstances(cluster, emulator);
      const services = await Ec2Services.start(router, emulator);
      await services.update(await readBack(emulator));
      const surroundings = new Ec2Surroundings(cluster, router, namespaces, emulator, services);
      for (const { key, content } of programs()) await surroundings.put(key, content);
      for (const member of cluster.members)
        await surroundings.put(dataVolumeKey(member), `vol-0123456789abcde0${member.index}`);
      return surroundings;
    } catch (error) {
      for (const namespace of [...namespaces, router]) await namespace.remove();
      throw error;
    }
  }

  get bucket(): string {
    return bucketName(this.cluster, ACCOUNT_ID);
  }

  /** Makes programs on the machines trust the CA of the emulated S3. */
  readonly env = { SSL_CERT_FILE: CA_FILE };

  /** A new machine of a member, with the DNS and CA configuration of EC2. */
  async machine(member: AwsMember): Promise<PrivateMachine> {
    const machine = await PrivateMachine.create({ namespace: this.namespaces[member.index] });
    const s3 = s3HostName(this.cluster.aws.region);
    const { s3Address, caPem } = this.services;
    await appendFile(machine.path("/etc/hosts"), `${s3Address} ${s3} ${this.bucket}.${s3}\n`);
    await machine.install(CA_FILE, caPem);
    return machine;
  }

  /** A machine with all files of user data and all programs, but without systemd. */
  async memberMachine(member: AwsMember): Promise<PrivateMachine> {
    const machine = await this.machine(member);
    for (const { path, content } of renderMemberFiles(this.cluster, member))
      if (!/^\/etc\/(systemd|profile\.d)\//.test(path)) await machine.install(path, content);
    return machine;
  }

  async s3(operation: string, parameters: Readonly<Record<string, unknown>>): Promise<AwsAnswer> {
    return this.emulator.call({
      service: "s3",
      operation,
      parameters: { Bucket: this.bucket, ...parameters },
    });
  }

  /** Uses the administrator's credentials. */
  async put(key: string, content: string): Promise<void> {
    const answer = await this.s3("put_object", { Key: key, Body: content });
    if (!answer.ok) throw new Error(answer.message);
  }

  /** Uploads a file of this machine, as the administrator. */
  async upload(key: string, path: string): Promise<void> {
    const script = "import boto3, sys; boto3.client('s3').upload_file(*sys.argv[1:])";
    const words = ["python3", "-c", script, path, this.bucket, key];
    const [file, ...args] = this.router.command(words, "/");
    const env = { ...this.emulator.env(), AWS_DEFAULT_REGION: this.cluster.aws.region };
    const { failure, stderr } = await runProgram(file, args, { env });
    if (failure !== undefined) throw new Error(stderr);
  }

  /** Uses the administrator's credentials. */
  async delete(key: string): Promise<void> {
    const answer = await this.s3("delete_object", { Key: key });
    if (!answer.ok) throw new Error(answer.message);
  }

  /** Reads an object as the administrator; undefined if it does not exist. */
  async read(key: string): Promise<string | undefined> {
    const answer = await this.s3("get_object", { Key: key });
    return answer.ok ? String(answer.response["Body"]) : undefined;
  }

  setS3Connectivity(connectivity: S3Connectivity): Promise<void> {
    return this.services.setS3Connectivity(connectivity);
  }

  async remove(): Promise<void> {
    await this.services.stop();
    for (const namespace of [...this.namespaces, this.router]) await namespace.remove();
  }
}

async function inNamespace(namespace: NetworkNamespace, commands: string): Promise<void> {
  const [file, ...args] = namespace.command(["sh", "-euc", commands], "/");
  const { failure } = await runProgram(file, args);
  if (failure !== undefined) throw new Error(failure);
}

/** Connects an instance to the router, as in a VPC. */
async function connect(
  router: NetworkNamespace,
  instance: NetworkNamespace,
  address: string,
  number: number,
): Promise<void> {
  const link = `ip link add v${number} type veth peer name ens5 netns ${instance.initPid}`;
  // The PID is only valid outside of the namespace.
  const { failure } = await runProgram("nsenter", [`--target=${router.initPid}`, "--net", "sh", "-c", link]);
  if (failure !== undefined) throw new Error(failure);
  await inNamespace(
    router,
    `ip addr add ${ROUTER_ADDRESS}/32 dev v${number}
ip link set v${number} up
ip route add ${address}/32 dev v${number}`,
  );
  await inNamespace(
    instance,
    `ip addr add ${address}/32 dev ens5
ip link set ens5 up
ip route add ${ROUTER_ADDRESS}/32 dev ens5
ip route add default via ${ROUTER_ADDRESS} dev ens5`,
  );
}

async function makeBucketAndInstances(cluster: AwsCluster, emulator: Emulator): Promise<void> {
  const bucket = bucketName(cluster, ACCOUNT_ID);
  const { region } = cluster.aws;
  const { KeyMetadata } = await emulator.response("kms", "create_key");
  const key = KeyMetadata as { Arn: string };
  const location = { CreateBucketConfiguration: { LocationConstraint: region } };
  await emulator.response("s3", "create_bucket", { Bucket: bucket, ...location });
  await emulator.response("s3", "put_bucket_versioning", {
    Bucket: bucket,
    VersioningConfiguration: { Status: "Enabled" },
  });
  await emulator.response("s3", "put_bucket_encryption", {
    Bucket: bucket,
    ServerSideEncryptionConfiguration: {
      Rules: [{ ApplyServerSideEncryptionByDefault: { SSEAlgorithm: "aws:kms", KMSMasterKeyID: key.Arn } }],
    },
  });
  const vpc = await TestVpc.create(emulator, VPC_CIDR);
  await makeRole(emulator, "stranger", [], { Service: "lambda.amazonaws.com" });
  for (const member of cluster.members) {
    const role = roleName(member);
    await makeRole(emulator, role, memberStatements(cluster, member, `arn:aws:s3:::${bucket}`, key.Arn));
    await vpc.launch({ address: member.address, role });
  }
}

function roleName({ name }: AwsMember): string {
  return `etcd-${name}`;
}

/** A policy for the member's own objects, the tarball, the programs and a restore. */
function memberStatements(cluster: AwsCluster, member: AwsMember, bucketArn: string, keyArn: string) {
  const objects = (...keys: string[]) => keys.map((key) => `${bucketArn}/${key}`);
  const read = objects(
    `${memberPrefix(member)}*`,
    `${statusPrefix(member)}*`,
    `${PROGRAM_PREFIX}*`,
    tarballKey(cluster),
    RESTORE_KEYS.request,
    RESTORE_KEYS.backup,
  );
  const written = objects(`${statusPrefix(member)}*`, `${replyKeys(member).all}*`);
  const onlyFor = (resources: string[]) => ({
    StringEquals: { "kms:ViaService": `s3.${cluster.aws.region}.amazonaws.com` },
    StringLike: { "kms:EncryptionContext:aws:s3:arn": resources },
  });
  const list = { StringLike: { "s3:prefix": [`${STATUS_PREFIX}*`, RESTORE_KEYS.request] } };
  return [
    { Effect: "Allow", Action: "s3:GetObject", Resource: read },
    { Effect: "Allow", Action: "s3:PutObject", Resource: written },
    { Effect: "Allow", Action: "s3:ListBucket", Resource: bucketArn, Condition: list },
    { Effect: "Allow", Action: "s3:GetEncryptionConfiguration", Resource: bucketArn },
    { Effect: "Allow", Action: "kms:Decrypt", Resource: keyArn, Condition: onlyFor(read) },
    { Effect: "Allow", Action: "kms:GenerateDataKey", Resource: keyArn, Condition: onlyFor(written) },
  ];
}
