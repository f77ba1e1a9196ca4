import { Route53Record } from "@cdktf/provider-aws/lib/route53-record";
import { Route53Zone } from "@cdktf/provider-aws/lib/route53-zone";
import { Construct } from "constructs";
import { CLIENT_PORT, PEER_PORT, type AwsCluster } from "../../cluster/cluster";
import { tagsFor } from "../tags";

/** TTL of the cluster's DNS records. It only matters when membership changes, because members keep their addresses. */
const TTL_SECONDS = 300;

/**
 * Adds Route 53 records if `aws.dns` is set: an A record per member, and SRV records for `etcdctl --discovery-srv`.
 *
 * @see https://etcd.io/docs/v3.6/op-guide/clustering/#dns-discovery
 */
export function addDnsRecords(parent: Construct, cluster: AwsCluster, vpcId: string): void {
  const { dns } = cluster.aws;
  if (dns === undefined) return;

  const scope = new Construct(parent, "dns");
  const zoneId = dns.zoneId ?? addZone(scope, cluster, dns.domain, vpcId);
  const record = { zoneId, ttl: TTL_SECONDS };

  for (const { name, address } of cluster.members) {
    new Route53Record(scope, `member_${name}`, {
      ...record,
      name: `${name}.${dns.domain}`,
      type: "A",
      records: [address],
    });
  }

  const suffix = cluster.tls === undefined ? "" : "-ssl";
  const services = [
    { id: "clients", service: `_etcd-client${suffix}`, port: CLIENT_PORT },
    { id: "peers", service: `_etcd-server${suffix}`, port: PEER_PORT },
  ];
  for (const { id, service, port } of services) {
    new Route53Record(scope, id, {
      ...record,
      name: `${service}._tcp.${dns.domain}`,
      type: "SRV",
      // etcd ignores priority and weight.
      records: cluster.members.map(({ name }) => `0 0 ${port} ${name}.${dns.domain}`),
    });
  }
}

function addZone(scope: Construct, cluster: AwsCluster, domain: string, vpcId: string): string {
  return new Route53Zone(scope, "zone", {
    name: domain,
    comment: `members of the etcd cluster ${cluster.name}`,
    vpc: [{ vpcId }],
    tags: tagsFor(cluster, domain),
    // Users can associate other VPCs with the zone. Deploys must not remove them.
    // https://registry.terraform.io/providers/hashicorp/aws/latest/docs/resources/route53_zone_association
    lifecycle: { ignoreChanges: ["vpc"] },
  }).zoneId;
}
