import Table from "cli-table3";
import { ServiceRegistry, type Discovery, type Registration } from "../../lib/discovery";
import { defaultEtcd } from "../support/etcd";
import { RawCluster } from "../support/raw-cluster";

const SERVICES = 10;
const INSTANCES_PER_SERVICE = 10;
const STEPS_PER_SECOND = 100;
/** Enough to allocate what is only allocated once, such as compiled code. */
const WARM_UP_STEPS = 1000;
const MEASURED_SECONDS = 60;
const SAMPLE_EVERY_SECONDS = 5;
/** With thousands of steps, this detects a leak of a few hundred bytes per step. */
const MAX_GROWTH = 0.03;
const SYNC_TIMEOUT_MS = 60_000;

interface Sample {
  readonly second: number;
  readonly bytes: number;
  readonly steps: number;
  readonly changes: number;
  readonly resources: number;
}

/**
 * Registers, changes and withdraws instances of several services. One discovery per service and one for all services
 * follow them.
 */
class Soak {
  private readonly discoveries: Discovery[] = [];
  private readonly registrations: Registration[] = [];
  private readonly pending = new Set<Promise<unknown>>();
  private names = 0;
  steps = 0;
  changes = 0;

  constructor(
    private readonly registering: ServiceRegistry,
    private readonly discovering: ServiceRegistry,
  ) {}

  async begin(): Promise<void> {
    for (let index = 0; index < SERVICES * INSTANCES_PER_SERVICE; index += 1)
      this.registrations.push(this.register(index % SERVICES));
    await Promise.all(this.registrations.map((registration) => registration.ready()));
    for (let index = 0; index < SERVICES; index += 1)
      this.discoveries.push(this.discovering.discover(serviceOf(index)));
    this.discoveries.push(this.discovering.discover({ all: true }));
    for (const discovery of this.discoveries) discovery.on("change", () => (this.changes += 1));
    await Promise.all(this.discoveries.map((discovery) => discovery.ready()));
  }

  /** Changes or replaces one instance. */
  step(): void {
    this.steps += 1;
    const index = Math.floor(Math.random() * this.registrations.length);
    const registration = this.registrations[index]!;
    if (this.steps % 2 === 0) this.track(registration.update({ metadata: { step: this.steps } }));
    else {
      this.registrations[index] = this.register(index % SERVICES);
      this.track(registration.close());
    }
  }

  async allSettled(): Promise<void> {
    await Promise.all(this.pending);
    await Promise.all(this.registrations.map((registration) => registration.ready()));
  }

  /** Compares the discovered instances with the registered ones. Returns `undefined` if they are equal. */
  difference(): string | undefined {
    const expected = this.registrations.map(({ key }) => key).sort();
    const discovered = this.discoveries.map(({ snapshot }) => snapshot.instances.map(({ key }) => key));
    const all = discovered.pop() ?? [];
    for (const [source, keys] of [
      ["the discovery of all services", all],
      ["the discoveries of single services", discovered.flat()],
    ] as const)
      if (JSON.stringify(keys.toSorted()) !== JSON.stringify(expected))
        return `${source} found ${keys.length} instances, which differ from the ${expected.length} registered ones`;
    return undefined;
  }

  private register(service: number): Registration {
    this.names += 1;
    return this.registering.register({
      service: serviceOf(service),
      instance: `instance-${this.names}`,
      endpoint: `http://10.0.3.7:${1024 + (this.names % 60_000)}`,
    });
  }

  private track(step: Promise<unknown>): void {
    // A change is rejected if the registration is closed meanwhile.
    const kept: Promise<unknown> = step.catch(() => undefined).finally(() => this.pending.delete(kept));
    this.pending.add(kept);
  }
}

const serviceOf = (index: number): string => `soak/service-${index}`;

async function main(): Promise<number> {
  const { gc } = globalThis;
  if (gc === undefined) throw new Error("run it with node --expose-gc");
  const cluster = await RawCluster.start({ binaries: await defaultEtcd() });
  const { endpoints } = cluster;
  const [registering, discovering] = [new ServiceRegistry({ endpoints }), new ServiceRegistry({ endpoints })];
  try {
    const soak = new Soak(registering, discovering);
    await soak.begin();
    const samples = await measure(soak, () => {
      gc();
      const { heapUsed, external } = process.memoryUsage();
      return heapUsed + external;
    });
    return report(samples, soak.difference());
  } finally {
    await discovering.close();
    await registering.close();
    await cluster.stop();
  }
}

/** Takes samples of the memory. For the first and the last one, it waits until no request is pending. */
async function measure(soak: Soak, memory: () => number): Promise<readonly Sample[]> {
  const churn = (): (() => void) => {
    const stepping = setInterval(() => soak.step(), 1000 / STEPS_PER_SECOND);
    return () => clearInterval(stepping);
  };
  const stopWarmUp = churn();
  while (soak.steps < WARM_UP_STEPS) await seconds(0.1);
  stopWarmUp();
  await waitUntilSynced(soak);
  const began = performance.now();
  const second = (): number => Math.round((performance.now() - began) / 1000);
  const sample = (): Sample => {
    const { steps, changes } = soak;
    const resources = process.getActiveResourcesInfo().length;
    return { second: second(), bytes: memory(), steps, changes, resources };
  };
  const samples = [sample()];
  const stopChurn = churn();
  while (second() + SAMPLE_EVERY_SECONDS <= MEASURED_SECONDS) {
    await seconds(SAMPLE_EVERY_SECONDS);
    samples.push(sample());
  }
  stopChurn();
  await waitUntilSynced(soak);
  return [...samples, sample()];
}

/** Waits until all discoveries are up to date. It does not fail after a timeout, because `report` does. */
async function waitUntilSynced(soak: Soak): Promise<void> {
  await soak.allSettled();
  const until = performance.now() + SYNC_TIMEOUT_MS;
  while (soak.difference() !== undefined && performance.now() < until) await seconds(0.2);
}

function report(samples: readonly Sample[], difference: string | undefined): number {
  const table = new Table({
    head: ["second", "memory after gc", "steps", "changes reported", "timers and sockets"],
    colAligns: ["right", "right", "right", "right", "right"],
    style: { head: [], border: [] },
  });
  for (const { second, bytes, steps, changes, resources } of samples)
    table.push([second, `${(bytes / 1e6).toFixed(1)} MB`, steps, changes, resources]);
  const growth = (samples.at(-1)?.bytes ?? 0) / (samples[0]?.bytes ?? 0) - 1;
  const percent = (part: number): string => `${(part * 100).toFixed(1)} %`;
  process.stdout.write(
    `${SERVICES} services with ${INSTANCES_PER_SERVICE} instances; ${STEPS_PER_SECOND} steps per second\n${table.toString()}\n` +
      `memory growth: ${percent(growth)} (limit: ${percent(MAX_GROWTH)})\n` +
      `discovered instances: ${difference ?? "same as registered"}\n`,
  );
  return growth <= MAX_GROWTH && difference === undefined ? 0 : 1;
}

const seconds = (count: number): Promise<void> =>
  new Promise((resolve) => void setTimeout(resolve, count * 1000));

main().then(
  (code) => process.exit(code),
  (error: unknown) => {
    console.error(error);
    process.exit(1);
  },
);
