/** Addresses of members: IP addresses and DNS names. */
import { canonicalName } from "../certificates/facts";
import { refuse, type Parsed } from "./units";
import { hostName, type ValueType } from "./value-types";

/** An address as it is written in a URL, or before a port. */
export const urlHost = (address: string): string => (address.includes(":") ? `[${address}]` : address);

export const urlOf = (scheme: string, address: string, port: number | string): string =>
  `${scheme}://${urlHost(address)}:${port}`;

/** Each address has only one result: IPv6 addresses are shortened (RFC 5952), and names are in lowercase. */
export function parseAddress(input: unknown): Parsed<string> {
  const parsed = hostName.parse(typeof input === "string" ? input.toLowerCase() : input);
  if (!parsed.ok) return parsed;
  const value = canonicalName(parsed.value);
  return /^(?:::|fe[89ab]\w:)/.test(value)
    ? refuse("must be a global or unique local IPv6 address", input)
    : { ok: true, value };
}

export const memberAddress: ValueType<string> = { ...hostName, parse: parseAddress };
