import { randomBytes, randomInt } from "node:crypto";
import type { Clients } from "../../lib/cluster/definition-clients";
import { MAX_CLIENT_BYTES, MAX_CLIENTS } from "../../lib/cluster/rules/clients";

const NAME_BYTES = 20;

/** Printable ASCII, without the brace of Terraform's `${` and `%{`, and without commas, which suggest a list. */
const randomText = (length: number): string =>
  String.fromCharCode(...Array.from({ length }, () => randomInt(0x21, 0x7f))).replaceAll(/[{,]/g, "(");

/** Returns as many clients and bytes as a definition allows. They are random, so that they hardly compress. */
export function mostClients(): Clients {
  const prefixBytes = (MAX_CLIENT_BYTES / MAX_CLIENTS - NAME_BYTES) / 2;
  const prefix = (): string => `/${randomText(prefixBytes - 2)}/`;
  const entries = Array.from({ length: MAX_CLIENTS }, () => [
    `c${randomBytes(NAME_BYTES)
      .toString("base64url")
      .slice(0, NAME_BYTES - 1)}`,
    { readWrite: [prefix()], read: [prefix()] },
  ]);
  return Object.fromEntries(entries) as Clients;
}
