import type { X509Certificate } from "node:crypto";
import { isIP } from "node:net";
import type { Cluster, Member, Target } from "../cluster/cluster";
import type { Clients } from "../cluster/definition-clients";
import {
  deploymentOf,
  MEMBER_CERTIFICATES,
  OPERATOR,
  pkiLayout,
  type KeyPairFiles,
  type PkiLayout,
} from "../cluster/pki-layout";
import { UsageError } from "../common/errors";
import { issuerOf } from "../x509/facts";
import { pkiAdvice, type PkiAdvice } from "./advice";
import { LEAF_LIFE_MS, type LeafPurpose } from "./profile";

/** A kind of etcd traffic: `client` or `peer`. Each has its own CA, so that a client cannot act as a member. */
export type Plane = (typeof PLANES)[number];
export const PLANES = ["client", "peer"] as const;

export interface AuthorityPlan extends KeyPairFiles {
  readonly plane: Plane;
  readonly commonName: string;
}

/** The specification of a member's or client's certificate: its file paths, owner, SANs and signing CA. */
export interface LeafPlan extends KeyPairFiles {
  readonly purpose: LeafPurpose;
  /** The CA that signs the certificate: `client` or `peer`. */
  readonly plane: Plane;
  /** Name of the member, operator or application that the certificate belongs to. */
  readonly owner: string;
  /** Whether the certificate has its owner's name as common name (CN), which etcd uses as the user name. */
  readonly hasCommonName: boolean;
  /** Subject alternative names: IP addresses and DNS names. */
  readonly names: readonly string[];
  /** Lifetime of the certificate. @default - `tls.lifetime` */
  readonly lifetimeMs?: number;
}

export interface PkiOptions {
  /** Folder that contains `pki/`. @default - the current folder */
  readonly projectDir?: string | undefined;
  /** The time at which certificates are checked and issued. @default - the current time */
  readonly now?: Date | undefined;
}

/**
 * The context for checking and issuing a cluster's certificates: the CAs and certificates that it needs, their paths,
 * and the current time.
 */
export interface Pki {
  readonly projectDir: string;
  readonly now: Date;
  /** Lifetime of new member and client certificates: `tls.lifetime` from the definition, or five years. */
  readonly lifetimeMs: number;
  readonly clusterName: string;
  readonly target: Target;
  /** The region and the stack of a cluster on AWS; undefined on other targets. */
  readonly deployment: string | undefined;
  readonly advice: PkiAdvice;
  readonly layout: PkiLayout;
  readonly authorities: Readonly<Record<Plane, AuthorityPlan>>;
  readonly memberNames: readonly string[];
  /** The `clients` of the definition; undefined without that key. */
  readonly clients: Clients | undefined;
  /** Specifications of the members' certificates, and of the operator's client certificate. */
  readonly leaves: readonly LeafPlan[];
}

/**
 * Returns the CAs and certificates that a cluster needs, without reading their files.
 *
 * @throws {UsageError} if the cluster does not use TLS, or the user provides its certificates
 */
export function planPki(cluster: Cluster, options: PkiOptions = {}): Pki {
  const { projectDir = process.cwd(), now = new Date() } = options;
  assertManagedPki(cluster);
  const { name: clusterName, target } = cluster;
  const layout = pkiLayout(cluster);

  const memberLeaves = cluster.members.flatMap((member) => {
    const names = subjectNames(cluster, member);
    const serverNames = [...new Set([...names, ...(cluster.tls?.extraNames ?? [])])];
    return memberPlans(layout, member.name, { server: serverNames, peer: names });
  });

  return {
    projectDir,
    now,
    lifetimeMs: cluster.tls?.lifetimeMs ?? LEAF_LIFE_MS,
    clusterName,
    target,
    deployment: cluster.target === "aws" ? deploymentOf(cluster) : undefined,
    advice: pkiAdvice(cluster),
    layout,
    memberNames: cluster.members.map(({ name }) => name),
    clients: cluster.clients,
    authorities: {
      client: { ...layout.clientCa, plane: "client", commonName: `etcd client CA of ${clusterName}` },
      peer: { ...layout.peerCa, plane: "peer", commonName: `etcd peer CA of ${clusterName}` },
    },
    leaves: [...memberLeaves, clientPlan(layout, OPERATOR)],
  };
}

/** Whether a certificate's issuer has a name that {@link planPki} gives to the CAs of a cluster. */
export const isFromManagedCa = (certificate: X509Certificate): boolean =>
  /^etcd (client|peer) CA of /.test(issuerOf(certificate));

/**
 * Returns the file paths, SANs and signing CA for each of a member's certificates: server, peer and gRPC gateway.
 *
 * @param names the SANs of each certificate, e.g. `{ server: ["localhost"] }`
 */
export function memberPlans(
  layout: PkiLayout,
  owner: string,
  names: Partial<Record<LeafPurpose, readonly string[]>> = {},
): LeafPlan[] {
  return MEMBER_CERTIFICATES.map(({ purpose, plane }) => ({
    ...layout[purpose](owner),
    purpose,
    plane,
    owner,
    hasCommonName: purpose !== "gateway",
    names: names[purpose] ?? [],
  }));
}

export function clientPlan(layout: PkiLayout, owner: string, hasCommonName = true): LeafPlan {
  return { ...layout.client(owner), purpose: "client", plane: "client", owner, hasCommonName, names: [] };
}

function assertManagedPki(cluster: Cluster): void {
  if (cluster.tls === undefined) {
    throw new UsageError(`${cluster.name} has no certificates: its definition sets tls: false`, {
      remedy: "remove tls: false to use mutual TLS",
    });
  }
  if (cluster.tls.pkiFolder === undefined) {
    throw new UsageError(
      `cdktf-etcd does not manage the certificates of ${cluster.name}: its definition sets its own files`,
      { remedy: "remove tls from the definition to let cdktf-etcd manage them" },
    );
  }
}

/** The subject alternative names of a member: IP addresses first, then DNS names. */
function subjectNames(cluster: Cluster, { name, address, clientAddress = address }: Member): string[] {
  const domain = cluster.target === "aws" ? cluster.aws.dns?.domain : undefined;
  // etcd's HTTP gateway and users on the machine need the last three.
  const names = [address, clientAddress, "127.0.0.1", "localhost", name];
  // etcd checks the domain itself in SRV discovery.
  if (domain !== undefined) names.push(`${name}.${domain}`, domain);

  // A member's name might not be a valid DNS name, and Go rejects the whole certificate if one SAN is invalid:
  // https://github.com/golang/go/issues/75715
  return [...new Set(names)]
    .filter((host) => isIP(host) !== 0 || isDnsName(host))
    .toSorted((a, b) => Math.sign(isIP(b)) - Math.sign(isIP(a)));
}

/** Whether `name` is a valid DNS name, and so can be a subject alternative name in a certificate. */
function isDnsName(name: string): boolean {
  return (
    name.length <= 253 &&
    name.split(".").every((label) => /^[A-Za-z0-9_](?:[A-Za-z0-9_-]{0,61}[A-Za-z0-9_])?$/.test(label))
  );
}
