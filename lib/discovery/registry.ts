import { ClusterClient, keyValueOf, type ClusterClientOptions } from "../client";
import { UsageError } from "../common/errors";
import type { RegistryContext } from "./context";
import { Discovery } from "./discovery";
import { InstanceTable, type Listing, type ServiceQuery } from "./instances";
import { microLayout, type Layout } from "./layouts";
import type { RegisterOptions } from "./register-options";
import { Registration } from "./registration";

/** Options of a `ServiceRegistry`: how to connect to etcd, and in which format service instances are stored. */
export interface RegistryOptions extends Omit<ClusterClientOptions, "callTimeoutMs"> {
  /** Format of the etcd keys and values that store the service instances. @default microLayout() */
  readonly layout?: Layout | undefined;
  /** Timeout of one request to one member. A whole number. @default 2000 */
  readonly callTimeoutMs?: number | undefined;
}

/**
 * A client that registers and discovers services in an etcd cluster. The results of `register()` and `discover()` keep
 * the Node process alive until they are closed.
 */
export class ServiceRegistry {
  private readonly context: RegistryContext;
  private isClosed = false;

  /** Creates a registry without connecting. @throws UsageError for invalid options */
  constructor({ layout = microLayout(), callTimeoutMs = 2000, ...options }: RegistryOptions) {
    // The upper bound keeps two timeouts within the limit of Node's timers.
    if (!Number.isInteger(callTimeoutMs) || callTimeoutMs < 1 || callTimeoutMs > 1e9) {
      throw new UsageError(`callTimeoutMs must be a whole number from 1 to 1000000000, got ${callTimeoutMs}`);
    }
    const client = ClusterClient.open({ ...options, callTimeoutMs });
    // This checks the certificates, which are the same for all members.
    client.all.find(({ endpoint }) => endpoint.url.startsWith("https:"))?.prepare();
    this.context = { client, layout, callTimeoutMs, open: new Set() };
  }

  /**
   * Starts to register a service instance in etcd, replacing any existing instance of the same name.
   * @throws UsageError for invalid options
   */
  register(options: RegisterOptions): Registration {
    this.assertOpen();
    return new Registration(this.context, options);
  }

  /** Starts to watch the instances of one service, or of all services. @throws UsageError for an invalid name */
  discover(query: ServiceQuery): Discovery {
    this.assertOpen();
    return new Discovery(this.context, new InstanceTable(this.context.layout, query));
  }

  /**
   * Reads the instances of one service, or of all services, once and without watching them.
   * @throws UsageError for an invalid name; EndpointProblem if no member returns them
   */
  async list(query: ServiceQuery): Promise<Listing> {
    this.assertOpen();
    const { client, layout } = this.context;
    const table = new InstanceTable(layout, query);
    const { value } = await client.hedged((member) =>
      member.call(({ kv }, call) => kv.range(table.range, call)),
    );
    table.replace(value.kvs.map(keyValueOf), BigInt(value.header.revision));
    return table.listing;
  }

  /** Deregisters its instances, stops watching, and disconnects. */
  async close(): Promise<void> {
    this.isClosed = true;
    await Promise.all([...this.context.open].map((resource) => resource.close()));
    this.context.client.close();
  }

  private assertOpen(): void {
    if (this.isClosed) throw new UsageError("the registry is closed");
  }
}
