import { BlockList, isIP } from "node:net";
import { unescape } from "node:querystring";
import { ExternalError } from "./errors";

/** An HTTP proxy. */
interface Proxy {
  /** URL of the proxy, without user name and password. */
  readonly url: URL;
  /** The header with the proxy's user name and password, if it has any. */
  readonly headers: { readonly "proxy-authorization"?: string };
}

/** Hosts that always bypass the proxy, as in Go and therefore in Terraform. */
const LOOPBACK = ["localhost", "127.0.0.0/8", "::1"];

const DEFAULT_PORTS: Readonly<Record<string, string>> = { "http:": "80", "https:": "443" };

/**
 * Returns the HTTP proxy to use for a URL, if any. Like curl, it reads HTTP_PROXY, HTTPS_PROXY, ALL_PROXY and NO_PROXY,
 * in lower or upper case.
 *
 * @throws {ExternalError} if the applicable variable is not the URL of an HTTP proxy
 */
export function proxyFor(url: string | URL): Proxy | undefined {
  // undici 6's `EnvHttpProxyAgent` cannot replace this function: the S3 client cannot use it, and it does not apply
  // `amazonaws.com` in NO_PROXY to subdomains.
  const { protocol, hostname, port } = new URL(url);
  const [name, value] = variable(`${protocol.slice(0, -1)}_proxy`) ?? variable("all_proxy") ?? [];
  if (name === undefined || value === undefined) return undefined;

  const exceptions = [...LOOPBACK, ...(variable("no_proxy")?.[1].split(/[\s,]+/) ?? [])];
  const host = hostname.replace(/^\[|\]$/g, "");
  const isExempt = exceptions.some((entry) => matches(entry, host, port || DEFAULT_PORTS[protocol]));
  return isExempt ? undefined : parseProxy(name, value);
}

/** Looks up an environment variable as `name`, then in upper case. Returns the first non-empty `[name, value]`. */
function variable(name: string): readonly [string, string] | undefined {
  for (const spelling of [name, name.toUpperCase()]) {
    const value = process.env[spelling]?.trim() ?? "";
    if (value !== "") return [spelling, value];
  }
  return undefined;
}

/**
 * Whether an entry of NO_PROXY covers this host and port.
 *
 * @param entry an entry of NO_PROXY: `*`, an address, a network, or a domain with its subdomains; optionally with a
 * port
 */
function matches(entry: string, host: string, port: string | undefined): boolean {
  if (entry === "*") return true;

  const [, address = "", bits] = /^\[?([\da-f.:]+?)\]?(?:\/(\d+))?$/i.exec(entry) ?? [];
  const version = isIP(address);
  if (version !== 0) {
    const [family, length] = version === 4 ? (["ipv4", 32] as const) : (["ipv6", 128] as const);
    const network = new BlockList();
    network.addSubnet(address, Math.min(Number(bits ?? length), length), family);
    return isIP(host) === version && network.check(host, family);
  }

  const [, domain = "", onlyPort = port] = /^\*?\.?(.*?)(?::(\d+))?$/.exec(entry.toLowerCase()) ?? [];
  return domain !== "" && onlyPort === port && `.${host}`.endsWith(`.${domain}`);
}

/** Parses the URL in a proxy variable. Error messages do not contain the value, because it can have a password. */
function parseProxy(name: string, value: string): Proxy {
  const text = value.includes("://") ? value : `http://${value}`;
  if (!URL.canParse(text)) {
    throw new ExternalError(
      `the environment variable ${name} is not a valid URL; special characters in the password must be encoded, e.g. # as %23`,
    );
  }

  const { protocol, host, username, password } = new URL(text);
  if (protocol !== "http:" && protocol !== "https:") {
    throw new ExternalError(
      `the environment variable ${name} must be the URL of an HTTP proxy, got ${protocol}//${host}`,
    );
  }

  const credentials = Buffer.from(unescape(`${username}:${password}`)).toString("base64");
  return {
    url: new URL(`${protocol}//${host}`),
    headers: username === "" ? {} : { "proxy-authorization": `Basic ${credentials}` },
  };
}
