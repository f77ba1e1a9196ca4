import { privateHostName, s3HostName } from "../services/aws-names";
import { netmaskOf } from "./addresses";
import { RESOLVER_ADDRESS } from "./packet-filter";
import { MTU_BYTES, PORT_PREFIX } from "./router-ports";
import type { VpcPlan } from "./vpc-plan";

/**
 * Configures dnsmasq as the VPC's resolver and DHCP server, with the names and interfaces of the plan. It does not
 * forward queries, and keeps no state on disk, so it can be restarted at any time.
 * @see https://thekelleys.org.uk/dnsmasq/docs/dnsmasq-man.html
 */
export function nameServerConfig(plan: VpcPlan): string {
  const { region, resolverAddress, s3, subnets, interfaces } = plan;
  const s3Name = s3HostName(region);
  const lines = [
    "# listen on the router's ports, including those that are added later",
    "user=root",
    "bind-dynamic",
    `interface=${PORT_PREFIX}*`,
    `listen-address=${resolverAddress},${RESOLVER_ADDRESS}`,
    "",
    "# only the names below exist",
    "no-hosts",
    "no-resolv",
    "local=/#/",
    "",
    "# https://docs.aws.amazon.com/vpc/latest/userguide/vpc-dns.html#vpc-dns-hostnames",
    ...interfaces.map(({ address }) => `host-record=${privateHostName(address, region)},${address}`),
    "",
    "# S3 and all buckets",
    `address=/${s3Name}/${s3.address}`,
    `local=/${s3Name}/`,
    "",
    "# DHCP: https://docs.aws.amazon.com/vpc/latest/userguide/VPC_DHCP_Options.html",
    "dhcp-authoritative",
    "no-ping",
    "leasefile-ro",
    `dhcp-option=option:dns-server,${resolverAddress}`,
    `dhcp-option=option:mtu,${MTU_BYTES}`,
    ...subnets.flatMap(({ id, cidr, gateway }) => {
      const [network] = cidr.split("/");
      return [
        `dhcp-range=set:${id},${network},static,${netmaskOf(cidr)},1h`,
        `dhcp-option=tag:${id},option:router,${gateway}`,
      ];
    }),
    ...interfaces.map(({ macAddress, address }) => `dhcp-host=${macAddress},${address}`),
  ];
  return `${lines.join("\n")}\n`;
}
