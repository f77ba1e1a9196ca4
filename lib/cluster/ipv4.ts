import ipaddr from "ipaddr.js";
import { quote } from "../common/messages";
import { refuse, type Parsed } from "./units";

/** A range of IPv4 addresses as numbers. */
export interface Ipv4Range {
  readonly first: number;
  readonly last: number;
  readonly prefixLength: number;
}

/** Parses an address like `10.40.0.10`. Does not accept IPv6. */
export function parseIpv4(text: string): Parsed<number> {
  if (!ipaddr.IPv4.isValidFourPartDecimal(text)) {
    const got = ipaddr.IPv6.isValid(text) ? `the IPv6 address ${quote(text)}` : quote(text);
    return { ok: false, message: `must be an IPv4 address like 10.40.0.10, got ${got}` };
  }
  return { ok: true, value: text.split(".").reduce((sum, byte) => sum * 256 + Number(byte), 0) };
}

/** Parses a range like `10.40.0.0/24`. Host bits must be zero, as AWS requires. */
export function parseCidr(text: string): Parsed<Ipv4Range> {
  const [addressText = "", prefixText, ...more] = text.split("/");
  const address = parseIpv4(addressText);
  if (!address.ok || more.length > 0) {
    const got = ipaddr.IPv6.isValid(addressText) ? `the IPv6 range ${quote(text)}` : quote(text);
    return { ok: false, message: `must be an IPv4 range like 10.40.0.0/24, got ${got}` };
  }
  if (prefixText === undefined) {
    const remedy = `use "${text}/32" for this address, or e.g. "${formatIpv4(networkOf(address.value, 24))}/24" for a range`;
    return refuse("must have a prefix length", text, remedy);
  }
  const prefixLength = Number(prefixText);
  if (!/^\d{1,2}$/.test(prefixText) || prefixLength > 32) {
    return refuse("must have a prefix length from 0 to 32", text);
  }
  const first = networkOf(address.value, prefixLength);
  if (first !== address.value) {
    return refuse("must have no host bits set", text, `did you mean "${formatIpv4(first)}/${prefixLength}"?`);
  }
  return { ok: true, value: { first, last: first + sizeOf(prefixLength) - 1, prefixLength } };
}

/** Parses a CIDR that is known to be valid: a constant, or a value that the schema has accepted. */
export function validRange(cidr: string): Ipv4Range {
  const range = parseCidr(cidr);
  if (!range.ok) throw new TypeError(`${cidr} ${range.message}`);
  return range.value;
}

export function formatIpv4(address: number): string {
  return new ipaddr.IPv4([24, 16, 8, 0].map((shift) => Math.floor(address / 2 ** shift) % 256)).toString();
}

export function formatCidr(range: Ipv4Range): string {
  return `${formatIpv4(range.first)}/${range.prefixLength}`;
}

export function contains(range: Ipv4Range, address: number): boolean {
  return range.first <= address && address <= range.last;
}

export function overlap(a: Ipv4Range, b: Ipv4Range): boolean {
  return a.first <= b.last && b.first <= a.last;
}

/**
 * Whether the address is one that AWS reserves in each subnet: the first four and the last.
 * @see https://docs.aws.amazon.com/vpc/latest/userguide/subnet-sizing.html
 */
export function isReservedByAws(subnet: Ipv4Range, address: number): boolean {
  return contains(subnet, address) && (address < subnet.first + 4 || address === subnet.last);
}

/** Prefix length of the largest private network, 10.0.0.0/8. https://datatracker.ietf.org/doc/html/rfc1918#section-3 */
export const LARGEST_PRIVATE_NETWORK = 8;

/** Whether a CIDR is wider than a /8, the largest private network; false for a CDKTF token. */
export function isWiderThanPrivate(cidr: string): boolean {
  const range = parseCidr(cidr);
  // A test for only 0.0.0.0/0 would miss 0.0.0.0/1 and 128.0.0.0/1, which together cover all addresses.
  return range.ok && range.value.prefixLength < LARGEST_PRIVATE_NETWORK;
}

const PRIVATE: readonly string[] = ["private", "carrierGradeNat"];

/** Whether the address is private (RFC 1918 or RFC 6598). */
export function isPrivate(address: number): boolean {
  return PRIVATE.includes(ipaddr.IPv4.parse(formatIpv4(address)).range());
}

/** Splits `range` into subnets of this prefix length, and returns the subnet at `index` (0-based). */
export function subRange(range: Ipv4Range, prefixLength: number, index: number): Ipv4Range {
  const size = sizeOf(prefixLength);
  const first = range.first + index * size;
  return { first, last: first + size - 1, prefixLength };
}

function sizeOf(prefixLength: number): number {
  return 2 ** (32 - prefixLength);
}

/** Returns the network address: `address` with its host bits set to zero. */
function networkOf(address: number, prefixLength: number): number {
  return Math.floor(address / sizeOf(prefixLength)) * sizeOf(prefixLength);
}
