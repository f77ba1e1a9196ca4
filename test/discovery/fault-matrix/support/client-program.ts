/**
 * A process that registers and discovers services on command. The tests kill, suspend and terminate it. It exits at
 * the end of its standard input.
 */
import { createInterface } from "node:readline";
import { ServiceRegistry, type Discovery, type Registration, type Snapshot } from "../../../../lib/discovery";
import { Churn } from "./churn";
import { now, type Command, type Connection, type Report } from "./protocol";

type WithoutTime<T> = T extends unknown ? Omit<T, "at"> : never;

/** Interval at which snapshots are compared. */
const snapshotIntervalMs = 50;

const registries = new Map<string, ServiceRegistry>();
const registrations = new Map<string, Registration>();
const discoveries = new Map<string, Discovery>();
const churns = new Map<string, Churn>();

function print(report: WithoutTime<Report>): void {
  process.stdout.write(`${JSON.stringify({ at: now(), ...report })}\n`);
}

function get<T>(all: ReadonlyMap<string, T>, id: string): T {
  const found = all.get(id);
  if (found === undefined) throw new Error(`${id} not found`);
  return found;
}

/** A registry shuffles its members. The mock of Math.random selects the first one. */
function connect({ endpoints, tls, user }: Connection, firstMember: number): ServiceRegistry {
  const { random } = Math;
  const numbers = [(firstMember + 0.5) / endpoints.length];
  Math.random = () => numbers.shift() ?? 0;
  try {
    return new ServiceRegistry({
      endpoints,
      user,
      tls: tls && {
        ca: Buffer.from(tls.ca),
        cert: Buffer.from(tls.cert),
        key: Buffer.from(tls.key),
      },
    });
  } finally {
    Math.random = random;
  }
}

function reportRegistration(id: string, registration: Registration): void {
  registration.on("state", ({ state, reason }) => print({ id, kind: "state", state, reason }));
  registration.on("problem", ({ message, detail }) =>
    print({ id, kind: "problem", message: `${message} (${detail})` }),
  );
}

function reportDiscovery(id: string, discovery: Discovery): void {
  void reportChanges(id, discovery);
  discovery.on("problem", ({ message, detail }) =>
    print({ id, kind: "problem", message: `${message} (${detail})` }),
  );
  discovery.on("invalid", ({ key, reason }) => print({ id, kind: "failed", message: `${key}: ${reason}` }));
  let last = "";
  const reportSnapshot = ({ isStale, instances }: Snapshot): void => {
    const snapshot = { isStale, count: instances.length };
    if (JSON.stringify(snapshot) === last) return;
    last = JSON.stringify(snapshot);
    print({ id, kind: "snapshot", ...snapshot });
  };
  discovery.on("stale", reportSnapshot).on("fresh", reportSnapshot);
  const timer = setInterval(() => {
    if (discoveries.get(id) === discovery) reportSnapshot(discovery.snapshot);
    else clearInterval(timer);
  }, snapshotIntervalMs);
}

async function reportChanges(id: string, discovery: Discovery): Promise<void> {
  for await (const { type, instance, revision, isFromList } of discovery.changes()) {
    const { key, modRevision } = instance;
    const revisions = { revision: String(revision), modRevision: String(modRevision) };
    print({ id, kind: "change", type, key, isFromList, ...revisions });
  }
}

async function run(command: Command): Promise<void> {
  const { id } = command;
  switch (command.action) {
    case "connect":
      registries.set(id, connect(command.connection, command.firstMember));
      break;
    case "register": {
      const endpoint = "http://127.0.0.1:1";
      const registration = get(registries, command.registry).register({ endpoint, ...command.options });
      registrations.set(id, registration);
      reportRegistration(id, registration);
      await registration.ready();
      print({ id, kind: "ready", revision: "0" });
      break;
    }
    case "discover": {
      const discovery = get(registries, command.registry).discover({ all: true });
      discoveries.set(id, discovery);
      reportDiscovery(id, discovery);
      const { revision } = await discovery.ready();
      print({ id, kind: "ready", revision: String(revision) });
      break;
    }
    case "update":
      await get(registrations, id).update({ metadata: command.metadata });
      print({ id, kind: "updated" });
      break;
    case "list": {
      const { instances } = get(discoveries, id).snapshot;
      const entries = instances.map(({ key, modRevision }) => `${key} ${modRevision}`);
      print({ id, kind: "listed", entries });
      break;
    }
    case "churn":
      churns.set(id, Churn.start(get(registries, command.registry), command));
      print({ id, kind: "ready", revision: "0" });
      break;
    case "close":
      for (const all of [registries, registrations, discoveries, churns]) {
        const closing = all.get(id);
        all.delete(id);
        await closing?.close();
      }
      print({ id, kind: "closed" });
      break;
  }
}

// Like an application, it withdraws its registrations before it lets the signal end the process.
process.once("SIGTERM", () => {
  const closed = Array.from(registries.values(), (registry) => registry.close());
  void Promise.all(closed).then(() => process.kill(process.pid, "SIGTERM"));
});

createInterface({ input: process.stdin })
  .on("line", (line) => {
    const command = JSON.parse(line) as Command;
    run(command).catch((error: unknown) => print({ id: command.id, kind: "failed", message: String(error) }));
  })
  .on("close", () => process.exit());
