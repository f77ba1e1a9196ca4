import { expect, vi } from "vitest";
import type { UserCredentials } from "../../../../lib/client";
import { checkChanges, keysAt, overlapMs, type ChangeCheck, type Period } from "../../support/check-changes";
import type { KeyEvent } from "../../support/recorder";
import type { ClientProcess } from "./client-process";
import { now } from "./protocol";
import {
  changesOf,
  instanceCountAt,
  snapshotsOf,
  staleMs,
  stateOf,
  type RemoteRegistration,
  type Watcher,
} from "./reports";
import { prefix, type Testbed } from "./testbed";
import { expectWithin } from "./time-limits";

/** The minimum of a registration. */
export const ttlSeconds = 5;

/** Time limit for the recovery from a fault. */
const recoveryTimeoutMs = 30_000;

/** Maximum delay of a watcher after the first member, during any fault. */
const maxLagMs = 1500;

export interface Outcome {
  /** Longest delay of a change, without changes that the watcher read from a list. */
  readonly lagMs: number;
  /** Longest time that a watcher was stale. */
  readonly staleMs: number;
  /** How often a watcher listed again. */
  readonly lists: number;
}

interface AllowedEffects {
  /** Registrations whose entries may have been deleted. */
  readonly mayBeDeleted?: readonly RemoteRegistration[];
  /** Watchers that were suspended. */
  readonly mayLag?: readonly Watcher[];
  /** Times without a leader, which do not count as delay. */
  readonly leaderless?: readonly Period[];
}

/** Three registrations and three watchers, one of each per member, that run during a fault. */
export class Workload {
  readonly watchers: Watcher[] = [];
  readonly registrations: RemoteRegistration[] = [];
  private readonly ownClients = new Set<ClientProcess>();
  private readonly registries: { client: ClientProcess; id: string }[] = [];
  /** Keys of closed registrations. */
  private readonly closed: string[] = [];
  private firstRevision = 0;
  private changeCount = 0;

  private constructor(
    private readonly testbed: Testbed,
    readonly name: string,
    private readonly user: UserCredentials | undefined,
  ) {}

  static async start(testbed: Testbed, name: string, user?: UserCredentials): Promise<Workload> {
    const workload = new Workload(testbed, name, user);
    testbed.log = () => workload.log();
    await Promise.all(testbed.members.map((_, index) => workload.addRegistration(index)));
    await workload.waitForEntries();
    workload.firstRevision = testbed.recorder.history.at(-1)?.revision ?? 0;
    await Promise.all(testbed.members.map((_, index) => workload.addWatcher(index)));
    return workload;
  }

  private service(kind: string): string {
    return `${this.name}/${kind}`;
  }

  private keyOf(kind: string, instance: string): string {
    return `${prefix}${this.service(kind)}/${instance}`;
  }

  private async addRegistration(index: number): Promise<void> {
    const id = `${this.name} registration ${index + 1}`;
    const { sharedClient } = this.testbed;
    this.registrations[index] = await this.register(sharedClient, id, "permanent", String(index + 1), index);
  }

  private async addWatcher(index: number): Promise<void> {
    const id = `${this.name} watcher ${index + 1}`;
    this.watchers[index] = await this.watch(this.testbed.sharedClient, id, index);
  }

  private connect(
    client: ClientProcess,
    id: string,
    firstMember: number,
    endpoints = this.testbed.cluster.endpoints,
  ): string {
    const registry = `${id}'s registry`;
    const connection = { ...this.testbed.connection(this.user), endpoints };
    client.send({ action: "connect", id: registry, connection, firstMember });
    this.registries.push({ client, id: registry });
    return registry;
  }

  private async register(
    client: ClientProcess,
    id: string,
    kind: string,
    instance: string,
    firstMember = 0,
    registry = this.connect(client, id, firstMember),
  ): Promise<RemoteRegistration> {
    const options = { service: this.service(kind), instance, ttlSeconds };
    await client.run({ action: "register", id, registry, options }, "ready");
    return { client, id, key: this.keyOf(kind, instance) };
  }

  /** @param endpoints @default - those of all members */
  async watch(client: ClientProcess, id: string, firstMember = 0, endpoints?: string[]): Promise<Watcher> {
    const registry = this.connect(client, id, firstMember, endpoints);
    const ready = await client.run({ action: "discover", id, registry }, "ready");
    return { client, id, firstRevision: Number(ready.kind === "ready" ? ready.revision : 0) };
  }

  async registerInOwnProcess(instance: string, firstMember = 0): Promise<RemoteRegistration> {
    const id = `${this.name} ${instance} registration`;
    return this.register(this.startClient(), id, "own-process", instance, firstMember);
  }

  /**
   * Adds, changes and removes registrations, in a separate process.
   * @returns a function that removes all of them
   */
  async churn(options: {
    readonly instances: number;
    readonly perSecond: number;
  }): Promise<() => Promise<void>> {
    const client = this.startClient();
    const id = `${this.name} churn`;
    const registry = this.connect(client, id, 0);
    const service = this.service("temporary");
    await client.run({ action: "churn", id, registry, service, ...options }, "ready");
    return async () => {
      await client.run({ action: "close", id }, "closed");
    };
  }

  /** Starts a process that is stopped with the workload. */
  startClient(): ClientProcess {
    const client = this.testbed.startClient();
    this.ownClients.add(client);
    return client;
  }

  /** Changes a registration, and adds and removes another one. Both connect to this member first. */
  async makeChanges(index = 0): Promise<void> {
    this.changeCount += 1;
    const instance = String(this.changeCount);
    const { client, id } = this.registrations[index]!;
    const addAndRemove = async (): Promise<void> => {
      const temporary = await this.register(
        client,
        `${this.name} temporary registration ${instance}`,
        "temporary",
        instance,
        index,
        // In the same registry, whose connection to this member is already open.
        `${id}'s registry`,
      );
      await client.run({ action: "close", id: temporary.id }, "closed");
      this.closed.push(temporary.key);
    };
    const change = client.run({ action: "update", id, metadata: { change: this.changeCount } }, "updated");
    await Promise.all([change, addAndRemove()]);
  }

  /** History of etcd since the start of the workload. */
  get history(): readonly KeyEvent[] {
    return this.testbed.recorder.history.filter(({ revision }) => revision > this.firstRevision);
  }

  /** Waits for an event of a key, until all watchers have reported it. */
  async waitForEvent(
    type: KeyEvent["type"],
    key: string,
    since: number,
    watchers: readonly Watcher[] = this.watchers,
  ): Promise<{ etcdAt: number; reportedAt: number }> {
    return vi.waitFor(
      () => {
        const event = this.history.find((each) => each.key === key && each.type === type && each.at >= since);
        if (event === undefined) throw new Error(`no ${type} of ${key}`);
        const revision = String(event.revision);
        const times = watchers.map(
          (watcher) => changesOf(watcher).find((each) => each.key === key && each.revision === revision)?.at,
        );
        if (times.some((at) => at === undefined)) throw new Error(`not reported: ${type} of ${key}`);
        return { etcdAt: event.at, reportedAt: Math.max(...times.map(Number)) };
      },
      { timeout: recoveryTimeoutMs, interval: 50 },
    );
  }

  /** Waits until all registrations are registered. @returns when the last one was */
  async waitUntilRegistered(): Promise<number> {
    return vi.waitFor(
      () => {
        const states = this.registrations.map((each) => stateOf(each));
        expect(states.map(({ state }) => state)).toEqual(this.registrations.map(() => "registered"));
        return Math.max(...states.map(({ at }) => at));
      },
      { timeout: recoveryTimeoutMs, interval: 50 },
    );
  }

  /** Waits until the recorder has the entries of all registrations. */
  private async waitForEntries(): Promise<void> {
    await vi.waitFor(
      () => {
        const keys = keysAt(this.testbed.recorder.history, Infinity);
        for (const { key } of this.registrations)
          if (!keys.has(key)) throw new Error(`${key} does not exist`);
      },
      { timeout: recoveryTimeoutMs, interval: 20 },
    );
  }

  /** Waits until all watchers are stale, or none. @returns when the last one changed */
  async waitForWatchers({ isStale }: { readonly isStale: boolean }): Promise<number> {
    return vi.waitFor(
      () => {
        const last = this.watchers.map((watcher) => snapshotsOf(watcher).at(-1));
        expect(last.map((each) => each?.isStale)).toEqual(this.watchers.map(() => isStale));
        return Math.max(...last.map((each) => each?.at ?? 0));
      },
      { timeout: recoveryTimeoutMs, interval: 20 },
    );
  }

  /** Waits until all registrations and watchers are up to date, and checks everything that they reported. */
  async check({ mayBeDeleted = [], mayLag = [], leaderless = [] }: AllowedEffects = {}): Promise<Outcome> {
    if (mayBeDeleted.length > 0) {
      // A registration only notices a revoked lease at its next renewal.
      await this.catchUp();
      await this.waitForEntries();
    }
    await this.waitUntilRegistered();
    await this.catchUp();
    const problems = await this.entryProblems(mayBeDeleted);
    const lags: { change: string; lagMs: number }[] = [];
    let lists = 0;
    for (const watcher of this.watchers) {
      const checked = this.checkWatcher(watcher);
      problems.push(...checked.problems, ...(await this.snapshotProblems(watcher)));
      const late = checked.lags.map(({ change, lagMs, at }) => ({
        change,
        lagMs: lagMs - overlapMs({ from: at, to: at + lagMs }, leaderless),
      }));
      if (!mayLag.includes(watcher)) lags.push(...late);
      lists += checked.lists;
    }
    if (problems.length > 0) throw new Error(problems.join("\n"));
    for (const { change, lagMs } of lags) expectWithin(maxLagMs, lagMs, `report of ${change}`);
    return {
      lagMs: Math.max(0, ...lags.map(({ lagMs }) => lagMs)),
      staleMs: Math.max(0, ...this.watchers.map((watcher) => staleMs(watcher))),
      lists,
    };
  }

  /** Longest time without the entry of a registration; `undefined` if none was deleted. */
  longestGapMs(): number | undefined {
    const gaps = this.history.flatMap((deleted, index) => {
      if (deleted.type !== "delete" || !this.registrations.some(({ key }) => key === deleted.key)) return [];
      const next = this.history.slice(index).find(({ type, key }) => type === "put" && key === deleted.key);
      return next === undefined ? [] : [next.at - deleted.at];
    });
    return gaps.length === 0 ? undefined : Math.max(...gaps);
  }

  async stop(): Promise<void> {
    const shared = this.registries.filter(({ client }) => !this.ownClients.has(client));
    await Promise.all(shared.map(({ client, id }) => client.run({ action: "close", id }, "closed")));
    await Promise.all(Array.from(this.ownClients, (client) => this.testbed.stopClient(client)));
  }

  /** Writes another key with etcdctl. Watchers that report it have reported everything before it. */
  async catchUp(watchers: readonly Watcher[] = this.watchers): Promise<void> {
    const key = this.keyOf("last", "1");
    const value = JSON.stringify({ endpoint: "http://127.0.0.1:1", metadata: {} });
    const since = now();
    await vi.waitFor(() => this.testbed.etcdctl("put", key, value), {
      timeout: recoveryTimeoutMs,
      interval: 100,
    });
    await this.waitForEvent("put", key, since, watchers);
  }

  /** Entries that were deleted without a reason, or do not exist. */
  private async entryProblems(mayBeDeleted: readonly RemoteRegistration[]): Promise<string[]> {
    const { history, testbed } = this;
    const keys = keysAt(testbed.recorder.history, Infinity);
    const problems: string[] = [];
    for (const registration of this.registrations) {
      const { key } = registration;
      if (!keys.has(key)) problems.push(`${key} does not exist`);
      const deletions = history.filter((each) => each.key === key && each.type === "delete");
      if (!mayBeDeleted.includes(registration))
        problems.push(...deletions.map(({ revision }) => `${key} was deleted at revision ${revision}`));
    }
    for (const key of this.closed) if (keys.has(key)) problems.push(`${key} was closed, but still exists`);
    // JSON.parse would round lease IDs.
    const entries = await testbed.etcdctl("get", "--prefix", this.keyOf("permanent", ""), "-w", "json");
    const leases = Array.from(entries.matchAll(/"lease":(\d+)/g), ([, id]) => BigInt(id ?? 0).toString(16));
    const existing = await testbed.etcdctl("lease", "list");
    const missing = leases.filter((id) => !existing.includes(id));
    if (missing.length > 0 || leases.length !== this.registrations.length)
      problems.push(`the entries have the leases ${leases.join(", ")}, but etcd has:\n${existing}`);
    return problems;
  }

  private checkWatcher(watcher: Watcher): ChangeCheck {
    const { id, firstRevision } = watcher;
    const watched = { firstRevision, covers: () => true, changes: changesOf(watcher) };
    const { problems, lags, lists } = checkChanges(this.testbed.recorder.history, watched);
    const wasEmptied = snapshotsOf(watcher).some(
      ({ isStale, count, at }, index) =>
        index > 0 && isStale && count === 0 && instanceCountAt(watcher, at) > 0,
    );
    return {
      problems: [
        ...problems.map((problem) => `${id}: ${problem}`),
        ...(wasEmptied ? [`${id}: had no instances while it was stale`] : []),
      ],
      lags: lags.map((lag) => ({ ...lag, change: `${id}: ${lag.change}` })),
      lists,
    };
  }

  /** Compares the last snapshot of a watcher with the keys in etcd. */
  private async snapshotProblems({ client, id }: Watcher): Promise<string[]> {
    const report = await client.run({ action: "list", id }, "listed");
    const listed = report.kind === "listed" ? report.entries : [];
    const expected = [...keysAt(this.testbed.recorder.history, Infinity)]
      .map(([key, revision]) => `${key} ${revision}`)
      .sort();
    const isEqual = JSON.stringify([...listed].sort()) === JSON.stringify(expected);
    return isEqual ? [] : [`${id} has ${listed.join(", ")}; expected ${expected.join(", ")}`];
  }

  /** The history and all reports, to find the cause of a failure. */
  private log(): string {
    const began = this.history[0]?.at ?? now();
    const events = this.history.map(({ at, revision, type, key }) => ({
      at,
      line: `etcd: ${revision} ${type} ${key}`,
    }));
    const reports = this.testbed.sharedClient.reports
      .filter(({ id, kind }) => id.startsWith(this.name) && kind !== "listed")
      .map(({ at, ...rest }) => ({ at, line: JSON.stringify(rest) }));
    return [...events, ...reports]
      .sort((one, other) => one.at - other.at)
      .map(({ at, line }) => `${Math.round(at - began)} ${line}`)
      .join("\n");
  }
}

/** Checks that the end of an instance was reported 1 s after its TTL, or 0.5 s after etcd if that was later. */
export function expectReportedInTime(expired: { etcdAt: number; reportedAt: number }, began: number): void {
  const limitMs = Math.max((ttlSeconds + 1) * 1000, expired.etcdAt - began + 500);
  expectWithin(limitMs, expired.reportedAt - began, "report of its end");
}

/** Waits until every lease has expired that was not renewed since then. */
export async function waitForLeaseExpiry(since: number): Promise<void> {
  const isOver = (): boolean => now() - since > ttlSeconds * 1000 + 1500;
  await expect.poll(isOver, { timeout: recoveryTimeoutMs, interval: 50 }).toBe(true);
}
