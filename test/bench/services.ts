import { spawn, type ChildProcess } from "node:child_process";
import { once } from "node:events";
import { createInterface } from "node:readline";
import { parseEndpoints } from "../../lib/client";
import { openEtcd3 } from "../../lib/client/open-etcd3";
import { ServiceRegistry } from "../../lib/discovery";
import { defaultEtcd } from "../support/etcd";
import { RawCluster } from "../support/raw-cluster";
import { median, row, time, type Command } from "./measure";
import { connectionTo, etcdctl, type Connection } from "./same-facts";

const TTL_SECONDS = 60;

/** A client to compare. */
interface Client {
  readonly label: string;
  /** Registers an instance, and resolves when a watch reports it. */
  readonly registerAndWatch: (key: string) => Promise<void>;
  readonly stop: () => void | Promise<void>;
}

/** Measures the time from registering an instance until a watch reports it. */
export async function benchServices(rounds: number, isTls: boolean): Promise<string[][]> {
  const binaries = await defaultEtcd();
  const cluster = await RawCluster.start({ binaries, ...(isTls ? { tls: {} } : {}) });
  const connection = connectionTo(cluster, binaries);
  const clients = [
    await etcdctlClient(connection),
    await etcd3Client(cluster),
    await registryClient(cluster),
  ] as const;
  try {
    const latencies = await measureInTurn(clients, rounds, async ({ registerAndWatch }, round) => {
      const began = performance.now();
      await registerAndWatch(`seen-${round}`);
      return performance.now() - began;
    });
    const [usingEtcdctl, usingEtcd3, own] = clients;
    const of = (client: Client) => ({ label: client.label, tookMs: latencies.get(client) ?? 0 });
    const kind = isTls ? "with mutual TLS" : "without TLS";
    return [
      row(`three members ${kind}: etcdctl lease grant, put and watch`, of(usingEtcdctl).tookMs),
      row(`– ${usingEtcd3.label}`, of(usingEtcd3).tookMs),
      row(`– ${own.label}`, of(own).tookMs, of(usingEtcd3), of(usingEtcdctl)),
    ];
  } finally {
    for (const client of clients) await client.stop();
    await cluster.stop();
  }
}

/**
 * Measures the clients in turn, so that a temporarily slow machine affects all of them. The first round is a warm-up.
 */
async function measureInTurn(
  clients: readonly Client[],
  rounds: number,
  measure: (client: Client, round: number) => Promise<number>,
): Promise<ReadonlyMap<Client, number>> {
  const values = new Map(clients.map((client) => [client, [] as number[]]));
  for (let round = 0; round <= rounds; round += 1)
    for (const client of clients) {
      const value = await measure(client, round);
      if (round > 0) values.get(client)?.push(value);
    }
  return new Map([...values].map(([client, all]) => [client, median(all)]));
}

/** Resolves promises when a watch reports their keys. */
class KeyWaiters {
  private readonly waiting = new Map<string, () => void>();

  see(key: string): void {
    this.waiting.get(key)?.();
  }

  of(key: string): Promise<void> {
    return new Promise((resolve) => {
      this.waiting.set(key, () => {
        this.waiting.delete(key);
        resolve();
      });
    });
  }
}

const VALUE = '{"endpoint":"http://10.0.3.7:8080","metadata":{}}';

async function etcdctlClient(connection: Connection): Promise<Client> {
  const prefix = "/micro/etcdctl/";
  const waiters = new KeyWaiters();
  const watching = start(etcdctl(connection, "watch", "--prefix", prefix));
  createInterface({ input: watching.stdout! }).on("line", (line) => waiters.see(line));
  const register = (key: string): void => {
    const { stdout } = time(etcdctl(connection, "lease", "grant", String(TTL_SECONDS)));
    time(etcdctl(connection, "put", key, VALUE, "--lease", stdout.split(" ")[1] ?? ""));
  };
  // `etcdctl watch` does not report when it is ready. So this registers a key until the watch reports it.
  const first = waiters.of(`${prefix}ready`);
  let isReady = false;
  void first.then(() => (isReady = true));
  while (!isReady) {
    register(`${prefix}ready`);
    await new Promise((resolve) => setTimeout(resolve, 50));
  }
  return {
    label: "etcdctl",
    registerAndWatch: async (name) => {
      const seen = waiters.of(prefix + name);
      register(prefix + name);
      await seen;
    },
    stop: async () => {
      const exited = once(watching, "exit");
      watching.kill("SIGKILL");
      await exited;
    },
  };
}

/** The minimum with `etcd3` and a single member: it does not renew leases, and does not reconnect. */
async function etcd3Client({ endpoints, tls }: RawCluster): Promise<Client> {
  const prefix = "/micro/plain/";
  const etcd = openEtcd3(parseEndpoints({ endpoints })[0]!, { tls, callTimeoutMs: 10_000 });
  const waiters = new KeyWaiters();
  const watcher = await etcd.watch().prefix(prefix).create();
  watcher.on("put", ({ key }) => waiters.see(key.toString()));
  const register = async (key: string): Promise<void> => {
    const { ID } = await etcd.leaseClient.leaseGrant({ TTL: TTL_SECONDS });
    await etcd.kv.put({ key: Buffer.from(key), value: Buffer.from(VALUE), lease: ID });
  };
  return {
    label: "etcd3",
    registerAndWatch: async (name) => {
      const seen = waiters.of(prefix + name);
      await register(prefix + name);
      await seen;
    },
    stop: () => etcd.close(),
  };
}

async function registryClient({ endpoints, tls }: RawCluster): Promise<Client> {
  const options = { endpoints, ...(tls === undefined ? {} : { tls }) };
  const [registering, watching] = [new ServiceRegistry(options), new ServiceRegistry(options)];
  const discovery = watching.discover("own");
  const waiters = new KeyWaiters();
  discovery.on("change", ({ instance: { instance } }) => waiters.see(instance));
  await discovery.ready();
  const register = (service: string, instance: string) =>
    registering.register({
      service,
      instance,
      endpoint: "http://10.0.3.7:8080",
      ttlSeconds: TTL_SECONDS,
    });
  return {
    label: "cdktf-etcd/discovery",
    registerAndWatch: async (name) => {
      const seen = waiters.of(name);
      const registration = register("own", name);
      await seen;
      await registration.close();
    },
    stop: async () => {
      await Promise.all([registering.close(), watching.close()]);
    },
  };
}

function start({ argv: [program, ...args], env }: Command): ChildProcess {
  return spawn(program, args, { env: { ...process.env, ...env }, stdio: ["ignore", "pipe", "ignore"] });
}
