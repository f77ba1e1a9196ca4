import type { AwsCluster, Cluster, LocalCluster } from "../../lib/cluster/cluster";
import { defineCluster } from "../../lib/cluster/define";
import type { AwsDefinition, ClusterDefinition, TlsDefinition } from "../../lib/cluster/definition";

export const REGION = "eu-central-1";

/** A typical definition. Tests do not read the repository's cluster.yaml, which users edit. */
export const TYPICAL = {
  name: "demo",
  target: "aws",
  etcd: {
    metricsPort: 2381,
    settings: { quotaBackendBytes: "2GiB", autoCompactionMode: "periodic", autoCompactionRetention: "1h" },
  },
  aws: { region: REGION, instanceType: "m7g.large", sessionManager: true, dataVolume: { size: "20GiB" } },
} satisfies ClusterDefinition;

export function defaultCluster(target: "aws"): AwsCluster;
export function defaultCluster(target: "local"): LocalCluster;
export function defaultCluster(target: "aws" | "local"): Cluster {
  return defineCluster({ ...TYPICAL, target });
}

export function aws(definition: Partial<ClusterDefinition> = {}): AwsCluster {
  return defineCluster({ name: "demo", aws: { region: REGION }, ...definition, target: "aws" });
}

export function local(definition: Partial<ClusterDefinition> = {}): LocalCluster {
  const cluster = defineCluster({ name: "demo", ...definition, target: "local" });
  if (cluster.target !== "local") throw new Error("not a local cluster");
  return cluster;
}

/** A file name with characters that need escaping in HCL, JSON and shells. */
const SPECIAL_CHARACTERS = `/etc/my "keys"/C:\\new\\table 'a' $HOME %d # é 🙂`;

export const TLS = {
  client: {
    caFile: "/etc/etcd/pki/client-ca.crt",
    certFile: "/etc/etcd/pki/{member}.crt",
    keyFile: "/etc/etcd/pki/{member}.key",
  },
  peer: {
    caFile: `${SPECIAL_CHARACTERS}/peer-ca.crt`,
    certFile: "/etc/etcd/pki/{member}-peer.crt",
    keyFile: "/etc/etcd/pki/{member}-peer.key",
  },
  operator: { caFile: "/pki/client-ca.crt", certFile: "/pki/operator.crt", keyFile: "/pki/operator.key" },
} satisfies TlsDefinition;

const KMS_KEY = "arn:aws:kms:eu-central-1:111122223333:key/1234abcd-12ab-34cd-56ef-1234567890ab";

/** A definition with all keys for a new VPC. */
export const ALL_KEYS: ClusterDefinition = {
  name: "demo",
  target: "aws",
  members: [
    { name: "etcd-0", address: "10.99.0.40" },
    { name: "beta", address: "10.99.1.41" },
    { name: "gamma", address: "10.99.2.42" },
  ],
  learners: ["delta"],
  etcd: {
    source: "download",
    release: "3.5.99",
    sha256: { amd64: "a".repeat(64), arm64: "b".repeat(64) },
    downloadBaseUrl: "http://mirror.example.com:8080/etcd/",
    initialClusterToken: "demo-2",
    metricsPort: 2381,
    settings: {
      heartbeatInterval: "200ms",
      electionTimeout: "2s",
      quotaBackendBytes: "8GiB",
      autoCompactionMode: "revision",
      autoCompactionRetention: 10_000,
      cipherSuites: ["TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256"],
      logLevel: "warn",
    },
  },
  tls: TLS,
  postDeployCheck: true,
  aws: {
    region: REGION,
    instanceType: "r6i.xlarge",
    architecture: "amd64",
    amiId: "ami-0123456789abcdef0",
    rootVolume: { size: "12GiB" },
    network: {
      cidr: "10.99.0.0/16",
      subnets: [
        { cidr: "10.99.0.0/24", availabilityZone: "eu-central-1a" },
        { cidr: "10.99.1.0/24", availabilityZone: "eu-central-1b" },
        { cidr: "10.99.2.0/24", availabilityZone: "eu-central-1d" },
      ],
      internet: "nat",
      endpoints: ["kms", "logs"],
    },
    clientAccess: {
      cidrs: ["10.99.0.0/16", "192.168.7.0/24", "0.0.0.0/0"],
      securityGroupIds: ["sg-0123456789abcdef0"],
      openToEveryone: true,
    },
    metricsAccess: { cidrs: ["10.98.0.0/24"], securityGroupIds: ["sg-0123456789abcdef1"] },
    dataVolume: { size: "100GiB", iops: 6000, throughputMiBps: 500, kmsKeyId: KMS_KEY, finalSnapshot: false },
    bucket: { name: "etcd-of-the-platform", kmsKeyId: KMS_KEY },
    permissionsBoundary: "arn:aws:iam::111122223333:policy/platform/boundary",
    rolePath: "/platform/etcd/",
    rolePolicyArns: [
      "arn:aws:iam::111122223333:policy/sessions",
      "arn:aws:iam::aws:policy/CloudWatchAgentServerPolicy",
    ],
    placement: "none",
    terminationProtection: true,
    preventDestroy: false,
    sessionManager: true,
    dns: { domain: "etcd.example.internal", zoneId: "Z0123456789ABCDEFGHIJ" },
    alarms: { topicArn: "arn:aws:sns:eu-central-1:111122223333:on-call" },
    state: { bucket: "platform-states", key: "etcd/demo", region: REGION, kmsKeyId: KMS_KEY },
    tags: { team: "platform", "cost:center": "4711" },
  },
};

const EXISTING: AwsDefinition = {
  region: REGION,
  network: {
    vpcId: "vpc-0123456789abcdef0",
    subnets: [{ id: "subnet-0123456789abcdefa", cidr: "172.31.16.0/20", availabilityZone: "eu-central-1a" }],
  },
  clientAccess: { securityGroupIds: ["sg-0123456789abcdef0"] },
};

/** An existing VPC with an S3 endpoint. */
export const EXISTING_VPC = { aws: EXISTING } satisfies Partial<ClusterDefinition>;

const inNewVpc = (definition: Partial<AwsDefinition>) => ({ aws: { region: REGION, ...definition } });
const dns = { domain: "etcd.example.internal" };

/** Definitions that create different AWS resources. */
export const VARIANTS = {
  "every key": ALL_KEYS,
  "existing VPC": EXISTING_VPC,
  "existing VPC with route tables, Session Manager and a mirror": {
    etcd: { source: "download", downloadBaseUrl: "http://mirror.example.com/etcd" },
    aws: {
      ...EXISTING,
      network: { ...EXISTING.network, routeTableIds: ["rtb-0123456789abcdef0"] },
      sessionManager: true,
    },
  },
  "NAT gateway and download": {
    etcd: { source: "download" },
    ...inNewVpc({ network: { internet: "nat" } }),
  },
  "public members": inNewVpc({ network: { internet: "public" } }),
  "Session Manager without internet": inNewVpc({
    sessionManager: true,
    rolePolicyArns: ["arn:aws:iam::111122223333:policy/sessions"],
    network: {
      endpoints: ["kms"],
      subnets: ["a", "a", "b"].map((zone, index) => ({
        cidr: `10.40.${index}.0/24`,
        availabilityZone: `${REGION}${zone}`,
      })),
    },
  }),
  "DNS names": inNewVpc({ dns }),
  "plain HTTP and DNS names": { tls: false, ...inNewVpc({ dns }) },
  "Ubuntu on amd64 without preventDestroy": inNewVpc({
    image: "ubuntu-24.04",
    instanceType: "m7i.large",
    preventDestroy: false,
  }),
  "additions to cloud-init": inNewVpc({
    cloudInit: {
      write_files: [{ path: "/etc/motd", content: "etcd", permissions: "0644" }],
      packages: ["htop"],
      runcmd: ["true"],
    },
  }),
  "state in a bucket": inNewVpc({ state: { bucket: "platform-states" } }),
} satisfies Readonly<Record<string, Partial<ClusterDefinition>>>;
