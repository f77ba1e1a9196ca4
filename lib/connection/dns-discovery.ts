import { Resolver } from "node:dns/promises";
import { ExternalError } from "../common/errors";
import { joinAnd } from "../common/messages";

/** The SRV records that etcd's clients look up, and the scheme of their endpoints. */
const SERVICES = [
  { service: "etcd-client-ssl", scheme: "https" },
  { service: "etcd-client", scheme: "http" },
] as const;

interface DnsDiscovery {
  readonly domain: string;
  /** For domains with several clusters: `_etcd-client-ssl-NAME._tcp`. @default - none */
  readonly serviceName?: string | undefined;
}

/** By default, Node waits more than a minute for a name server that does not respond. */
const RESOLVER = { timeout: 2000, tries: 2 } as const;

/** Looks up SRV records. */
export type ResolveSrv = (
  name: string,
) => Promise<readonly { readonly name: string; readonly port: number }[]>;

/**
 * Returns the endpoints in a domain's SRV records, those with TLS first, like etcdctl.
 *
 * @returns at least one URL, without duplicates
 * @throws {ExternalError} if there are no records, or no name server responds
 * @see https://etcd.io/docs/v3.5/op-guide/clustering/#dns-discovery
 */
export async function discoverEndpoints(
  { domain, serviceName }: DnsDiscovery,
  resolve: ResolveSrv = (name) => new Resolver(RESOLVER).resolveSrv(name),
): Promise<string[]> {
  const suffix = serviceName === undefined ? "" : `-${serviceName}`;
  const queries = SERVICES.map(({ service, scheme }) => ({
    scheme,
    record: `_${service}${suffix}._tcp.${domain}`,
  }));
  const replies = await Promise.allSettled(
    queries.map(async ({ scheme, record }) =>
      (await resolve(record)).map(({ name, port }) => `${scheme}://${name.replace(/\.$/, "")}:${port}`),
    ),
  );
  const found = replies.flatMap((reply) => (reply.status === "fulfilled" ? reply.value : []));
  if (found.length > 0) return [...new Set(found)];
  const [failure] = replies.flatMap((reply) =>
    reply.status === "rejected" && !isNotFound(reply.reason) ? [String(reply.reason)] : [],
  );
  const records = joinAnd(queries.map(({ record }) => record));
  throw failure === undefined
    ? new ExternalError(`SRV records ${records} not found`, {
        remedy: "private zones are only visible in their own network; otherwise, use --endpoints",
      })
    : new ExternalError(`cannot look up ${records}: ${failure}`, {
        remedy: "check the name server of this machine, or use --endpoints",
      });
}

/** Whether the name server responded that there is no record: https://nodejs.org/api/dns.html#error-codes */
function isNotFound(error: unknown): boolean {
  const code = error instanceof Error ? (error as NodeJS.ErrnoException).code : undefined;
  return code === "ENOTFOUND" || code === "ENODATA";
}
