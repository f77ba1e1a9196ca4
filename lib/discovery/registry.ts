import { ClusterClient, type Address, type TlsOptions, type UserCredentials } from "../client";
import { allOf, UsageError } from "../common/errors";
import { defaultTiming, timingOf, type RegistryContext, type Timing } from "./context";
import { microLayout, type Layout } from "./layouts";
import { EntryWriter } from "./registration/entry-writer";
import { Registration } from "./registration/registration";
import { planOf, type RegisterOptions } from "./registration/registration-options";
import type { Metadata } from "./service-instance";
import type { DiscoverOptions, Selection, Snapshot } from "./watching/changes";
import { Discovery } from "./watching/discovery";
import { InstanceTable } from "./watching/instance-table";
import { listRanges } from "./watching/reads";
import { scopesOf } from "./watching/selection";
import { WatchHub } from "./watching/watch-hub";

export interface RegistryOptions {
  /** Client URLs of all members, e.g. `https://10.0.1.10:2379`. */
  readonly endpoints: readonly string[];
  /** For `https://` endpoints. @default - the CAs that the system and Node trust, and no client certificate */
  readonly tls?: TlsOptions | undefined;
  /** For clusters with authentication. @default - none */
  readonly user?: UserCredentials | undefined;
  /**
   * Address to connect to for an endpoint, e.g. the local end of a tunnel.
   * @default - the endpoint's own host and port
   */
  readonly connectTo?: ((endpoint: string) => Address | undefined) | undefined;
  /** Keys and values. @default microLayout() */
  readonly layout?: Layout | undefined;
  /** @default defaultTiming */
  readonly timing?: Partial<Timing> | undefined;
}

/**
 * Services in one etcd cluster. An application opens one registry, and closes it before it exits.
 *
 * It keeps the process alive while something is registered or followed.
 */
export class ServiceRegistry {
  private readonly context: RegistryContext;
  private readonly hub: WatchHub;
  private readonly writer: EntryWriter;
  private readonly registrations = new Set<{ close(): Promise<unknown> }>();
  private isClosed = false;

  /**
   * Does not connect yet: the first registration or discovery does.
   *
   * @throws UsageError naming every mistake in the endpoints, certificates and times
   */
  constructor({ layout = microLayout(), timing: given = {}, ...options }: RegistryOptions) {
    const { timing, client } = allOf({
      timing: () => timingOf(given),
      client: () => {
        const { callTimeoutMs = defaultTiming.callTimeoutMs } = given;
        const opened = ClusterClient.open({ ...options, callTimeoutMs });
        // All members use the same certificates.
        opened.all.find(({ endpoint }) => endpoint.url.startsWith("https:"))?.prepare();
        return opened;
      },
    });
    this.context = { client, layout, timing };
    this.hub = new WatchHub(this.context);
    this.writer = new EntryWriter(this.context);
  }

  /**
   * Registers a running copy of a service until it is closed.
   *
   * @throws UsageError naming every mistake in the options
   */
  register<M extends object = Metadata>(options: RegisterOptions<M>): Registration<M> {
    this.assertOpen();
    const plan = planOf(this.context.layout, options);
    const registration = new Registration<M>(this.context, this.writer, plan, () =>
      this.registrations.delete(registration),
    );
    this.registrations.add(registration);
    return registration;
  }

  /**
   * Follows services until it is closed, even when members fail.
   *
   * @throws UsageError for invalid names
   */
  discover<M extends object = Metadata>(
    selection: Selection,
    options: DiscoverOptions<M> = {},
  ): Discovery<M> {
    this.assertOpen();
    return new Discovery<M>(this.hub, this.context.layout, selection, options);
  }

  /**
   * Lists the current instances once. Invalid entries are left out.
   *
   * @throws UsageError for invalid names
   * @throws EndpointProblem if no member responds
   */
  async list<M extends object = Metadata>(
    selection: Selection,
    { schema }: DiscoverOptions<M> = {},
  ): Promise<Snapshot<M>> {
    this.assertOpen();
    const { client, layout, timing } = this.context;
    const scopes = scopesOf(selection, layout);
    const confirmedAt = Date.now();
    const { value } = await client.hedged((member) => listRanges(member, scopes), timing);
    const table = new InstanceTable<M>(layout, schema);
    value.contents.forEach((content, index) => {
      if (!content.ok) throw content.problem;
      table.fill(scopes[index]!, content.value);
    });
    const revision = value.position?.revision ?? 0n;
    return { instances: table.instances, revision, isStale: false, confirmedAt };
  }

  /** Withdraws all registrations, ends all discoveries, and closes the connections. */
  async close(): Promise<void> {
    this.isClosed = true;
    this.hub.close();
    await Promise.all(Array.from(this.registrations, (each) => each.close()));
    this.context.client.close();
  }

  private assertOpen(): void {
    if (this.isClosed)
      throw new UsageError("the registry is closed", {
        remedy: "Open a new registry, or close this one later.",
      });
  }
}
