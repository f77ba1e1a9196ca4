import ipaddr from "ipaddr.js";
import { parseCidr, type Ipv4Range } from "../../../../lib/cluster/ipv4";

/**
 * Parses a range or a single address.
 * @throws Error if it is not valid IPv4
 */
export function rangeOf(text: string): Ipv4Range {
  const parsed = parseCidr(text.includes("/") ? text : `${text}/32`);
  if (!parsed.ok) throw new Error(`${text} ${parsed.message}`);
  return parsed.value;
}

/** `255.255.255.0` for `10.40.0.0/24`. */
export function netmaskOf(cidr: string): string {
  return ipaddr.IPv4.subnetMaskFromPrefixLength(rangeOf(cidr).prefixLength).toString();
}
