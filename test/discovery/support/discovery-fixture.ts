import type { Etcd3 } from "etcd3";
import { parseEndpoints } from "../../../lib/client";
import { openEtcd3 } from "../../../lib/client/open-etcd3";
import {
  ServiceRegistry,
  type Change,
  type Discovery,
  type InvalidEntry,
  type Registration,
  type RegistryOptions,
} from "../../../lib/discovery";
import { parseExactly } from "../../support/endpoint-status";
import type { TestEtcd } from "../../support/etcd";
import { RawCluster, type RawClusterOptions } from "../../support/raw-cluster";
import { Writer } from "./writer";

/** Generous limit for operations that take milliseconds, because the machine may be busy. */
export const SOON = { timeout: 20_000, interval: 20 };

/** A cluster with a writer and registries, which have separate connections. */
export class DiscoveryFixture {
  readonly writer: Writer;
  private readonly etcd: Etcd3;
  private readonly registries: ServiceRegistry[] = [];
  private services = 0;

  private constructor(readonly cluster: RawCluster) {
    this.etcd = openEtcd3(parseEndpoints({ endpoints: cluster.endpoints })[0]!, {
      tls: cluster.tls,
      callTimeoutMs: 10_000,
    });
    this.writer = new Writer(this.etcd);
  }

  static async start(
    binaries: TestEtcd,
    options: Partial<RawClusterOptions> = {},
  ): Promise<DiscoveryFixture> {
    return new DiscoveryFixture(await RawCluster.start({ binaries, ...options }));
  }

  registry(options: Partial<RegistryOptions> = {}): ServiceRegistry {
    const { endpoints, tls } = this.cluster;
    const registry = new ServiceRegistry({ endpoints, ...(tls === undefined ? {} : { tls }), ...options });
    this.registries.push(registry);
    return registry;
  }

  /** An unused name. */
  service(): string {
    this.services += 1;
    return `service-${this.services}/s`;
  }

  /** The entry at a key, read with etcdctl; `undefined` if the key does not exist. */
  async entry(key: string): Promise<{ value: string; leaseId: string } | undefined> {
    const json = await this.cluster.etcdctl(["get", key, "-w", "json"]);
    const [kv] = (parseExactly(json) as { kvs?: { value: string; lease?: string }[] }).kvs ?? [];
    return kv && { value: Buffer.from(kv.value, "base64").toString(), leaseId: kv.lease ?? "0" };
  }

  async closeRegistries(): Promise<void> {
    await Promise.all(this.registries.splice(0).map((registry) => registry.close()));
  }

  async stop(): Promise<void> {
    await this.closeRegistries();
    this.etcd.close();
    await this.cluster.stop();
  }
}

export interface Reported {
  readonly changes: (Change & { readonly at: number })[];
  readonly invalid: InvalidEntry[];
}

/** Records all events of a discovery. */
export function recordReports(discovery: Discovery): Reported {
  const reported: Reported = { changes: [], invalid: [] };
  discovery.on("change", (change) => reported.changes.push({ ...change, at: performance.now() }));
  discovery.on("invalid", (entry) => reported.invalid.push(entry));
  return reported;
}

/** All states of a registration, with their reasons. */
export function statesOf(registration: Registration): string[] {
  const states: string[] = [];
  registration.on("state", ({ state, reason }) =>
    states.push(reason === undefined ? state : `${state}: ${reason}`),
  );
  return states;
}

export const words = ({ type, instance }: Change): string => `${type} ${instance.instance}`;

export const names = (discovery: Pick<Discovery, "snapshot">): string[] =>
  discovery.snapshot.instances.map(({ service, instance }) => `${service}/${instance}`);
