import { randomBytes } from "node:crypto";
import { isIPv6 } from "node:net";
import { hostname } from "node:os";
import { inspect } from "node:util";
import { allOf, UsageError } from "../common/errors";
import { checkName, type Layout } from "./layouts";

/** The service instance to register. */
export interface RegisterOptions {
  /** Name of the service, e.g. `user-srv/login`. */
  readonly service: string;
  /** Name of the service instance, unique within its service. @default - host name, process ID and a random part */
  readonly instance?: string | undefined;
  /** Address at which clients reach the service, in any format. Wildcard addresses like `0.0.0.0:8080` are refused. */
  readonly endpoint: string;
  /** Custom data to publish with the service instance: a small object that can be converted to JSON. @default {} */
  readonly metadata?: object | undefined;
  /** TTL of the lease, and so how long a crashed process stays registered. A whole number, at least 5. @default 15 */
  readonly ttlSeconds?: number | undefined;
}

/** Shortest TTL. A lease must outlast an election, which takes 1 to 2 s: https://etcd.io/docs/v3.5/tuning/ */
const MIN_TTL_SECONDS = 5;
/** Longest TTL, set by the limit of Node's timers: https://nodejs.org/api/timers.html#settimeoutcallback-delay-args */
const MAX_TTL_SECONDS = Math.floor((2 ** 31 - 1) / 1000);
/**
 * Wildcard hosts that mean "listen on all addresses", which a service must not publish as its endpoint. `*` and `+` are
 * included because some non-Node servers use them.
 */
const UNSPECIFIED_HOSTS = ["0.0.0.0", "[::]", "[::ffff:0:0]", "", "*", "+"];

/**
 * Validates the options for registering a service instance, and returns them with defaults filled in.
 *
 * @throws UsageError naming every invalid option
 */
export function checkOptions(options: RegisterOptions, layout: Layout) {
  // The name has a random part, because containers often have the same host name and process ID.
  const { instance = `${hostname()}-${process.pid}-${randomBytes(4).toString("hex")}` } = options;
  return allOf({
    service: () => checkName("service", options.service),
    instance: () => checkName("instance", instance, layout.hasNestedInstances),
    endpoint: () => checkEndpoint(options.endpoint),
    metadata: () => copyMetadata(options.metadata ?? {}),
    ttlSeconds: () => checkTtl(options.ttlSeconds ?? 15),
  });
}

function checkTtl(seconds: number): number {
  if (Number.isInteger(seconds) && seconds >= MIN_TTL_SECONDS && seconds <= MAX_TTL_SECONDS) return seconds;
  const range = `from ${MIN_TTL_SECONDS} to ${MAX_TTL_SECONDS}`;
  throw new UsageError(`the TTL must be a whole number of seconds ${range}, got ${inspect(seconds)}`);
}

/**
 * Validates the address that a service instance publishes, and returns it. Throws for a wildcard host like `0.0.0.0`
 * and for port 0, to which no client can connect. Unknown formats are accepted.
 */
function checkEndpoint(endpoint: unknown): string {
  const invalid = (reason: string): Error => new UsageError(`endpoint ${inspect(endpoint)} ${reason}`);
  if (typeof endpoint !== "string" || endpoint === "") throw invalid("is not an address like 10.0.3.7:8080");

  const authority = /^(?:[\w+.-]+:\/{2,3}|\/\/)?(?:[^/@]*@)?([^/?#]*)/.exec(endpoint.trim())?.[1] ?? "";
  // Paths of sockets and plain numbers are not network addresses.
  if (authority === "" || /^(unix|\d+$)/.test(endpoint)) return endpoint;

  // Without brackets, the end of an IPv6 address looks like a port.
  const [, host = authority, port] = (isIPv6(authority) ? null : /^(.*):(\d+)$/.exec(authority)) ?? [];
  const url = isIPv6(host) ? `http://[${host}]` : `http://${host}`;
  // `URL` normalizes IP addresses to the form that the list uses.
  if (UNSPECIFIED_HOSTS.includes(URL.canParse(url) ? new URL(url).hostname : host)) {
    throw invalid("is an address to listen on: use the address or name at which clients reach this machine");
  }
  if (Number(port) === 0 && !/^[^[].*:/.test(host)) {
    throw invalid("has the port 0: use the port that the server listens on");
  }
  return endpoint;
}

/** Validates a service instance's metadata and returns a deep copy, so that the caller's later edits have no effect. */
function copyMetadata(metadata: unknown): object {
  if (typeof metadata !== "object" || Array.isArray(metadata)) {
    throw new UsageError(`metadata must be an object, got ${inspect(metadata)}`);
  }
  try {
    return JSON.parse(JSON.stringify(metadata)) as object;
  } catch (cause) {
    throw new UsageError(`metadata cannot be converted to JSON: ${(cause as Error).message}`, { cause });
  }
}
