import { BlockList, isIP } from "node:net";
import { addressOf } from "../client";

const loopback = new BlockList();
loopback.addSubnet("127.0.0.0", 8, "ipv4");
loopback.addAddress("::1", "ipv6");

/** Whether the host is `localhost` or a loopback IP address. */
export function isLoopback(host: string): boolean {
  const version = isIP(host);
  if (version === 0) return /^localhost\.?$/i.test(host);
  return loopback.check(host, version === 6 ? "ipv6" : "ipv4");
}

/** Whether the host is a wildcard listen address: `0.0.0.0` or `::`. */
export function isUnspecified(host: string): boolean {
  return /^(?:0\.0\.0\.0|::|0:0:0:0:0:0:0:0)$/.test(host);
}

/** Whether two client URLs have the same host and port. */
export function haveSameAddress(url: string, endpoint: string): boolean {
  if (!URL.canParse(url)) return false;
  const one = addressOf(url);
  const other = addressOf(endpoint);
  return one.host === other.host && one.port === other.port;
}

/** Whether two lists have the same URLs, in any order. */
export const areSameUrls = (a: readonly string[], b: readonly string[]): boolean =>
  a.toSorted().join() === b.toSorted().join();

export const isPlainText = (url: string): boolean => !url.startsWith("https:");
