import type { ParsedDefinition } from "../definition";
import { formatCidr, isPrivate, isWiderThanPrivate, overlap, parseIpv4, validRange } from "../ipv4";
import { natSubnetCidr, newVpcCidr } from "../members";
import { duplicatesAt, issueAt, repeated, type Rule } from "./rule";

/** Prefix length of the smallest allowed new VPC. It fits three /28 subnets for members and one for a NAT gateway. */
const SMALLEST_NEW_VPC = 24;

/** Validation rules for the definition's VPC, subnets, routes and client access. */
export const awsNetworkRules: readonly Rule[] = [
  function* targetAwsNeedsAws({ aws, target }) {
    if (target === "aws" && aws === undefined) {
      yield issueAt(
        "aws",
        "is required for the target aws",
        "add at least aws: { region: eu-central-1 }, or set target: local",
      );
    }
  },
  function* vpcSize({ aws }) {
    const { cidr, vpcId } = aws?.network ?? {};
    if (cidr === undefined) return;
    const at = (message: string, remedy?: string) =>
      issueAt("aws.network.cidr", `${message}, got "${cidr}"`, remedy);
    if (vpcId !== undefined) {
      yield at("must not be set together with vpcId", "remove it: the existing VPC has its own range");
    } else if (validRange(cidr).prefixLength > SMALLEST_NEW_VPC) {
      yield at(`must be a /${SMALLEST_NEW_VPC} or larger, to have room for the subnets`);
    }
  },
  // A member's address determines its subnet.
  function* subnetsDoNotOverlap({ aws }) {
    if (aws === undefined) return;
    const vpcCidr = newVpcCidr(aws);
    const vpc = vpcCidr === undefined ? undefined : validRange(vpcCidr);
    const nat =
      aws.network.internet === "nat" && vpc !== undefined && vpc.prefixLength <= SMALLEST_NEW_VPC
        ? validRange(natSubnetCidr(formatCidr(vpc)))
        : undefined;
    const subnets = aws.network.subnets ?? [];
    const ranges = subnets.map(({ cidr }) => validRange(cidr));
    for (const [index, { cidr }] of subnets.entries()) {
      const range = validRange(cidr);
      const at = (message: string, remedy?: string) =>
        issueAt(`aws.network.subnets.${index}.cidr`, `${message}, got "${cidr}"`, remedy);
      if (nat !== undefined && overlap(nat, range)) {
        yield at(
          `overlaps the NAT gateway's subnet ${formatCidr(nat)}`,
          "leave the last /28 of the VPC free",
        );
      }
      const other = ranges.findIndex((candidate, before) => before < index && overlap(candidate, range));
      if (other >= 0) yield at(`overlaps subnets[${other}] (${subnets[other]?.cidr})`);
    }
  },
  function* subnetIdsNeedVpcId({ aws }) {
    const { vpcId, subnets } = aws?.network ?? {};
    if (vpcId !== undefined && subnets === undefined) {
      yield issueAt(
        "aws.network.subnets",
        "is required with vpcId",
        "list existing subnets with id, cidr and availabilityZone",
      );
    }

    const ids = (subnets ?? []).map(({ id }) => id);
    for (const [index, id] of ids.entries()) {
      const place = `aws.network.subnets.${index}.id`;
      if (vpcId !== undefined && id === undefined) {
        yield issueAt(place, "is required with vpcId", "add the ID of the existing subnet");
      }
      if (vpcId === undefined && id !== undefined) {
        yield issueAt(
          place,
          `requires vpcId, got "${id}"`,
          "set aws.network.vpcId, or remove the ID to create a new subnet",
        );
      }
    }

    for (const { index, item, first } of repeated(ids)) {
      if (item !== undefined) {
        yield issueAt(
          `aws.network.subnets.${index}.id`,
          `is already used by subnets[${first}], got "${item}"`,
          "list each subnet once",
        );
      }
    }
  },
  function* internetOnlyInNewVpc({ aws }) {
    const { vpcId, internet } = aws?.network ?? {};
    if (vpcId !== undefined && internet !== undefined) {
      yield issueAt(
        "aws.network.internet",
        `must not be set together with vpcId, got "${internet}"`,
        "remove it: existing subnets keep their route tables",
      );
    }
  },
  function* routeTablesOnlyInExistingVpc({ aws }) {
    const { vpcId, routeTableIds = [] } = aws?.network ?? {};
    if (vpcId === undefined && routeTableIds.length > 0) {
      yield issueAt(
        "aws.network.routeTableIds",
        "applies only to an existing VPC",
        "remove routeTableIds, or set aws.network.vpcId",
      );
    } else yield* duplicatesAt("aws.network.routeTableIds", routeTableIds, "list each route table once");
  },
  function* endpointsOnlyInNewVpc({ aws }) {
    const { vpcId, endpoints = [] } = aws?.network ?? {};
    if (vpcId !== undefined && endpoints.length > 0) {
      yield issueAt(
        "aws.network.endpoints",
        "applies only to a new VPC",
        "remove it, and add the endpoints to the existing VPC",
      );
    }
    const s3 = endpoints.indexOf("s3");
    if (vpcId === undefined && s3 >= 0) {
      yield issueAt(
        `aws.network.endpoints.${s3}`,
        "is not needed: a new VPC has an endpoint for S3",
        "remove it",
      );
    }
  },
  function* downloadNeedsInternet({ etcd, aws, target }) {
    // The default VPC only has routes inside the VPC and to S3.
    const { vpcId, internet = "none" } = aws?.network ?? {};
    if (target !== "aws" || aws === undefined || etcd.source !== "download") return;
    if (vpcId === undefined && internet === "none" && !hasPrivateAddress(etcd.downloadBaseUrl)) {
      yield issueAt(
        "etcd.source",
        '"download" requires internet access',
        "use source: bucket, set aws.network.internet to nat or public, or set downloadBaseUrl to a mirror with a private IPv4 address",
      );
    }
  },
  function* clientAccessRequired({ aws }, definedIn) {
    // In TypeScript, `allowFrom` can add the clients later.
    if (definedIn === "typescript") return;
    const { cidrs = [], securityGroupIds = [] } = aws?.clientAccess ?? {};
    if (aws?.network.vpcId !== undefined && cidrs.length + securityGroupIds.length === 0) {
      yield issueAt(
        "aws.clientAccess",
        "is required with vpcId",
        "list the clients' cidrs, securityGroupIds or both",
      );
    }
  },
  function* metricsAccessNeedsPort({ aws, etcd }) {
    const { cidrs = [], securityGroupIds = [] } = aws?.metricsAccess ?? {};
    if (cidrs.length + securityGroupIds.length > 0 && etcd.metricsPort === undefined) {
      yield issueAt("aws.metricsAccess", "requires etcd.metricsPort", "set etcd.metricsPort, e.g. to 2381");
    }
  },
  function* metricsNotOpenToEveryone({ aws }) {
    for (const [index, cidr] of (aws?.metricsAccess.cidrs ?? []).entries()) {
      if (isWiderThanPrivate(cidr)) {
        yield issueAt(
          `aws.metricsAccess.cidrs.${index}`,
          `opens the metrics port to the internet, got "${cidr}"`,
          "list the scrapers' ranges: this port has no TLS and no authentication",
        );
      }
    }
  },
  function* openToEveryoneRequired(definition) {
    if (definition.aws?.clientAccess.openToEveryone === true) return;
    for (const { index, cidr } of openCidrs(definition)) {
      yield issueAt(
        `aws.clientAccess.cidrs.${index}`,
        `opens the client port to the internet, got "${cidr}"`,
        "list the clients' ranges, or confirm with openToEveryone: true",
      );
    }
  },
  function* openToEveryoneUnused(definition) {
    if (definition.aws?.clientAccess.openToEveryone === true && openCidrs(definition).length === 0) {
      yield issueAt(
        "aws.clientAccess.openToEveryone",
        "has no effect without a range like 0.0.0.0/0 in cidrs",
        "remove it",
      );
    }
  },
  function* openToEveryoneNeedsTls(definition) {
    const isOpen = definition.aws?.clientAccess.openToEveryone === true && openCidrs(definition).length > 0;
    if (isOpen && definition.tls === false) {
      yield issueAt(
        "aws.clientAccess.openToEveryone",
        "must not be true if tls is false, because anyone could read and write all keys",
        "remove tls: false, or list the clients' ranges in cidrs",
      );
    }
  },
];

/** Whether the URL's host is a private IPv4 address. False for DNS names, which may resolve differently in the VPC. */
function hasPrivateAddress(downloadBaseUrl: string): boolean {
  const address = parseIpv4(new URL(downloadBaseUrl).hostname);
  return address.ok && isPrivate(address.value);
}

function openCidrs({ aws }: ParsedDefinition): { readonly index: number; readonly cidr: string }[] {
  return (aws?.clientAccess.cidrs ?? []).flatMap((cidr, index) =>
    isWiderThanPrivate(cidr) ? [{ index, cidr }] : [],
  );
}
