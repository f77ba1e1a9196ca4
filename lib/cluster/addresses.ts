/** Addresses of members: IP addresses and DNS names. */
import * as z from "zod";
import { canonicalName } from "../x509/facts";
import { hostName, MUST_BE_HOST, refusal } from "./value-types";

/** Formats an address for a URL or for `host:port`, with brackets around an IPv6 address. */
export const urlHost = (address: string): string => (address.includes(":") ? `[${address}]` : address);

export const urlOf = (scheme: string, address: string, port: number | string): string =>
  `${scheme}://${urlHost(address)}:${port}`;

/** Schema that normalizes a member's address: IPv6 addresses are shortened (RFC 5952), and names are lowercased. */
export const memberAddress = z
  .string(MUST_BE_HOST)
  .toLowerCase()
  .pipe(hostName)
  .transform((address) => canonicalName(address))
  .refine(
    (address) => !/^(?:::|fe[89ab]\w:)/.test(address),
    refusal("must be a global or unique local IPv6 address"),
  );
