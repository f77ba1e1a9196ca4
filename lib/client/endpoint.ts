import { UsageError } from "../common/errors";

/** A member's parsed client URL, with the address to connect to and the host name to verify. */
export interface Endpoint {
  /** Name to show in messages: the member's name if it is known, else the URL. */
  readonly label: string;
  /** The normalized URL: scheme, host and port, no trailing slash. */
  readonly url: string;
  /** Host and port to connect to: those of `url`, or the local end of a tunnel. */
  readonly address: Address;
  /** Host that the certificate must be valid for: the endpoint's host, even with a tunnel. */
  readonly serverName: string;
  /** Called whenever `address` refuses a connection. @default - nothing is called */
  readonly onRefused?: (() => void) | undefined;
}

export interface Address {
  /** Host name or IP address, without brackets. */
  readonly host: string;
  readonly port: number;
}

/**
 * Parses and normalizes a cluster's client URLs, and removes duplicates.
 *
 * @throws UsageError if a URL is invalid, or if two members have the same URL
 */
export function parseEndpoints(cluster: {
  readonly endpoints?: readonly string[] | undefined;
  readonly expectation?: { readonly members: readonly { name: string; endpoint: string }[] } | undefined;
  readonly connectTo?: ((endpoint: string) => Address | undefined) | undefined;
}): Endpoint[] {
  const isList =
    Array.isArray(cluster.endpoints) && cluster.endpoints.every((url) => typeof url === "string");
  if (cluster.expectation === undefined && !isList) {
    throw new UsageError("endpoints must be a list of URLs", {
      remedy: 'For example, pass `endpoints: ["https://10.0.0.1:2379", "https://10.0.0.2:2379"]`.',
    });
  }
  if (cluster.endpoints !== undefined && cluster.expectation !== undefined) {
    throw new UsageError("pass either `endpoints` or `expectation`, not both", {
      remedy:
        "Use `endpoints` for any etcd cluster, or `expectation` to compare a cluster with its definition.",
    });
  }

  const asked: { label: string | undefined; text: string }[] =
    cluster.expectation?.members.map((member) => ({ label: member.name, text: member.endpoint })) ??
    (cluster.endpoints ?? []).map((text) => ({ label: undefined, text }));
  if (asked.length === 0) {
    throw new UsageError("no endpoints given", {
      remedy: "Pass at least one, for example http://127.0.0.1:2379.",
    });
  }

  const issues: string[] = [];
  const endpoints: Endpoint[] = [];
  for (const { label, text } of asked) {
    // The URLs are normalized, because gRPC fails on a trailing slash, for example.
    const parsed = parseEndpoint(text);
    if ("issue" in parsed) {
      issues.push(parsed.issue);
    } else if (endpoints.some((endpoint) => endpoint.url === parsed.url)) {
      // Two members cannot share an endpoint, but lists that people put together may contain one twice.
      if (label !== undefined) issues.push(`two members have the endpoint ${parsed.url}`);
    } else {
      const { url } = parsed;
      const direct = addressOf(url);
      const endpoint = { label: label ?? url, url, serverName: direct.host };
      endpoints.push({
        ...endpoint,
        // The route can change between two connections of a client.
        get address() {
          return cluster.connectTo?.(url) ?? direct;
        },
      });
    }
  }

  if (issues.length > 0) {
    throw new UsageError(issues.join("; "), {
      remedy:
        "An endpoint is http://HOST:PORT or https://HOST:PORT, for example https://[::1]:2379. The default port is 2379.",
    });
  }
  return endpoints;
}

/** Returns the endpoint as a URL with scheme, host and port, or the reason why it is invalid. */
function parseEndpoint(text: string): { readonly url: string } | { readonly issue: string } {
  // Not shown, because it may contain a password.
  if (text.includes("@")) return { issue: "endpoints must not contain a user name or password" };

  const shown = JSON.stringify(text);
  const [, scheme = "http", authority = "", path = ""] =
    /^(?:([a-z][\w+.-]*):\/\/)?([^/?#]*)\/?(.*)$/is.exec(text.trim()) ?? [];
  if (!/^https?$/i.test(scheme)) return { issue: `${shown} does not start with http:// or https://` };
  if (/^[\da-f]*:[\da-f]*:[\da-f:.]*(%|$)/i.test(authority)) {
    return { issue: `${shown} is an IPv6 address without brackets` };
  }

  const [, host = "", port = "2379"] = /^(\[[\da-f:.]+\]|[\w.-]+)(?::(.*))?$/i.exec(authority) ?? [];
  // A number is a port without a host, and `http` comes from a URL such as `http:/host`. The URL parser accepts both as
  // a host, but rejects invalid addresses, such as `256.1.1.1` and `[::::]`.
  if (/^(\d+|https?)$/i.test(host) || !URL.canParse(`http://${host}`)) {
    return { issue: `${shown} is not an endpoint` };
  }
  if (!/^\d+$/.test(port) || Number(port) < 1 || Number(port) > 65535) {
    return { issue: `${shown} has an invalid port` };
  }

  // An IPv6 address has many spellings.
  const canonical = host.startsWith("[") ? new URL(`http://${host}`).hostname : host;
  const url = `${scheme}://${canonical}:${Number(port)}`.toLowerCase();
  return path === "" ? { url } : { issue: `${shown} has a path: use ${url}` };
}

/** Host and port of a client or peer URL. */
export function addressOf(endpoint: string): Address {
  const { hostname, port, protocol } = new URL(endpoint);
  const host = hostname.replace(/^\[|\]$/g, "");
  // URL omits the default port of the scheme.
  const defaultPort = protocol === "https:" ? 443 : 80;
  return { host, port: port === "" ? defaultPort : Number(port) };
}
