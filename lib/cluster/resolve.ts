import { resolveAccess } from "./access";
import { urlOf } from "./addresses";
import {
  stackId,
  type Aws,
  type AwsMember,
  type AwsState,
  type CloudInit,
  type Cluster,
  type EtcdConfig,
  type Member,
  type Tls,
  type TlsFiles,
} from "./cluster";
import type { ParsedAws, ParsedDefinition } from "./definition";
import { BYTES_PER_GIB } from "./definition-aws";
import { DEFAULT_RELEASE, pinnedSha256 } from "./etcd-release";
import { defaultArchitecture } from "./instance-types";
import {
  awsSubnets,
  localIndexes,
  localPorts,
  namedMembers,
  newVpcCidr,
  placedMembers,
  usesSessionManager,
  type Listener,
  type MemberIndex,
} from "./members";
import { MACHINE_TLS_FOLDER, OPERATOR, pkiLayout, type KeyPairFiles } from "./pki-layout";
import { TRAITS } from "./traits";

/** Returns the members of an existing local cluster. */
export type KnownMembers = (clusterName: string) => readonly MemberIndex[];

/** Builds a `Cluster` from a validated definition, by filling in member names, addresses and defaults. */
export function resolve(definition: ParsedDefinition, localMembers: KnownMembers = () => []): Cluster {
  const tls = resolveTls(definition);
  const { target, etcd, learners, postDeployCheck } = definition;
  const common = { name: definition.name, learners, tls, ...resolveAccess(definition), postDeployCheck };
  const scheme = tls === undefined ? "http" : "https";

  if (target === "local") {
    const names = namedMembers(definition).map(({ name }) => name);
    const indexes = localIndexes(names, localMembers(definition.name));
    const members = names.map((name, place): Member => {
      const index = indexes[place] ?? place;
      return member(index, name, scheme, localPorts(definition, index));
    });
    return {
      ...common,
      target,
      members,
      etcd: resolveEtcdConfig(definition, etcd.release),
      local: { etcdPath: definition.local.etcdPath },
    };
  }

  const ports = { clientPort: etcd.clientPort, peerPort: etcd.peerPort, metricsPort: etcd.metricsPort };
  const release = etcd.release ?? DEFAULT_RELEASE;
  if (target === "ssh") {
    const { user, port } = definition.ssh ?? {};
    const machines = Array.isArray(definition.members) ? definition.members : [];
    const members = machines.map(({ name, address = "", clientAddress, sshHost, hostKey }, index) => ({
      ...member(index, name, scheme, { ...ports, address, clientAddress }),
      clientAddress,
      sshHost,
      hostKey: hostKey?.trim(),
    }));
    return {
      ...common,
      target,
      members,
      etcd: { ...resolveEtcdConfig(definition, release), release },
      ssh: { user, port },
      ports: { client: etcd.clientPort, peer: etcd.peerPort },
      listenOnAllInterfaces: etcd.listenOnAllInterfaces,
      dataDir: etcd.dataDir.replace(/\/$/, ""),
    };
  }

  const aws = definition.aws;
  if (aws === undefined) {
    throw new TypeError("the rule targetAwsNeedsAws should have rejected a definition without aws");
  }
  const members = placedMembers(definition, aws).map((placed, index): AwsMember => ({
    ...member(index, placed.name, scheme, { ...ports, address: placed.resolvedAddress }),
    subnet: placed.subnet,
  }));
  return {
    ...common,
    target,
    members,
    etcd: { ...resolveEtcdConfig(definition, release), release, source: etcd.source },
    aws: resolveAws(definition.name, aws),
  };
}

function member(
  index: number,
  name: string,
  scheme: "http" | "https",
  { address, clientAddress = address, ...ports }: Listener,
): Member {
  return {
    index,
    name,
    address,
    peerUrl: urlOf(scheme, address, ports.peerPort),
    clientUrl: urlOf(scheme, clientAddress, ports.clientPort),
    metricsUrl: ports.metricsPort === undefined ? undefined : urlOf("http", clientAddress, ports.metricsPort),
  };
}

function resolveEtcdConfig({ name, etcd }: ParsedDefinition, release: string | undefined): EtcdConfig {
  const checksum = (architecture: "amd64" | "arm64") =>
    etcd.sha256?.[architecture] ?? (release === undefined ? undefined : pinnedSha256(release, architecture));
  const amd64 = checksum("amd64");
  const arm64 = checksum("arm64");
  return {
    release,
    isDefaultRelease: release !== etcd.release,
    sha256: { ...(amd64 === undefined ? {} : { amd64 }), ...(arm64 === undefined ? {} : { arm64 }) },
    downloadBaseUrl: etcd.downloadBaseUrl.replace(/\/+$/, ""),
    initialClusterToken: etcd.initialClusterToken ?? name,
    backup: etcd.backup === false ? undefined : etcd.backup,
    settings: etcd.settings,
  };
}

function resolveAws(clusterName: string, aws: ParsedAws): Aws {
  const cidr = newVpcCidr(aws);
  const isDefault = (aws.clientAccess.cidrs ?? aws.clientAccess.securityGroupIds) === undefined;
  const cidrs = aws.clientAccess.cidrs ?? (isDefault && cidr !== undefined ? [cidr] : []);
  const { size, ...volume } = aws.dataVolume;

  return {
    ...aws,
    architecture: aws.architecture ?? defaultArchitecture(aws.instanceType),
    image: aws.image ?? "amazon-linux-2023",
    rootVolume: { sizeGiB: aws.rootVolume.size / BYTES_PER_GIB },
    network: {
      vpcId: aws.network.vpcId,
      cidr,
      subnets: awsSubnets(aws),
      hasDefaultSubnets: aws.network.subnets === undefined,
      internet: aws.network.internet ?? "none",
      routeTableIds: aws.network.routeTableIds,
      endpoints: interfaceEndpoints(aws),
    },
    clientAccess: { cidrs, securityGroupIds: aws.clientAccess.securityGroupIds ?? [], isDefault },
    dataVolume: { ...volume, sizeGiB: size / BYTES_PER_GIB },
    sessionManager: usesSessionManager(aws),
    state: aws.state === undefined ? undefined : resolveState(clusterName, aws.region, aws.state),
  };
}

export function resolveCloudInit(...parts: readonly CloudInit[]): CloudInit {
  return {
    write_files: parts.flatMap((part) => part.write_files),
    packages: parts.flatMap((part) => part.packages),
    runcmd: parts.flatMap((part) => part.runcmd),
  };
}

/**
 * AWS services for which Session Manager needs VPC interface endpoints. `ec2messages` is left out, because SSM Agent
 * 3.3.40.0 and later do not need it, and new regions do not offer it.
 * @see https://docs.aws.amazon.com/systems-manager/latest/userguide/systems-manager-setting-up-messageAPIs.html
 */
const SESSION_MANAGER_SERVICES = ["ssm", "ssmmessages"] as const;

/** Returns the AWS services for which to create VPC interface endpoints, e.g. `ssm` for Session Manager. */
function interfaceEndpoints(aws: ParsedAws): string[] {
  const { network } = aws;
  // Session Manager gets endpoints even with a NAT gateway, so that access survives an outage of the gateway's zone.
  const isPrivate = network.vpcId === undefined && network.internet !== "public";
  const required = usesSessionManager(aws) && isPrivate ? SESSION_MANAGER_SERVICES : [];
  return [...new Set([...required, ...network.endpoints])];
}

function resolveState(clusterName: string, region: string, state: NonNullable<ParsedAws["state"]>): AwsState {
  return {
    bucket: state.bucket,
    key: state.key ?? `cdktf-etcd/${stackId({ name: clusterName, target: "aws" })}.tfstate`,
    region: state.region ?? region,
    kmsKeyId: state.kmsKeyId,
  };
}

/**
 * Returns the cluster's TLS configuration; undefined for plain HTTP. Its paths point to the user's own certificates, or
 * by default to the ones that `cdktf-etcd pki` creates.
 */
function resolveTls({ name, target, tls }: ParsedDefinition): Tls | undefined {
  if (tls === false) return undefined;
  const { extraNames, lifetime, client, peer, operator } = tls ?? {};
  if (client && peer && operator) {
    const { commonName, ...files } = client;
    return { pkiFolder: undefined, ...(commonName && { commonName }), client: files, peer, operator };
  }

  const layout = pkiLayout({ name, target });
  const { isOnThisMachine } = TRAITS[target];
  return {
    pkiFolder: layout.folder,
    ...(extraNames && { extraNames }),
    ...(lifetime !== undefined && { lifetimeMs: lifetime }),
    client: isOnThisMachine
      ? tlsFiles(layout.clientCa, layout.server("{member}"))
      : machineTlsFiles("client-ca", "server"),
    peer: isOnThisMachine
      ? tlsFiles(layout.peerCa, layout.peer("{member}"))
      : machineTlsFiles("peer-ca", "peer"),
    operator: tlsFiles(layout.clientCa, layout.client(OPERATOR)),
  };
}

function tlsFiles(ca: KeyPairFiles, leaf: KeyPairFiles): TlsFiles {
  return { caFile: ca.certFile, certFile: leaf.certFile, keyFile: leaf.keyFile };
}

function machineTlsFiles(ca: string, leaf: string): TlsFiles {
  const at = (file: string): string => `${MACHINE_TLS_FOLDER}/${file}`;
  return { caFile: at(`${ca}.crt`), certFile: at(`${leaf}.crt`), keyFile: at(`${leaf}.key`) };
}
