import { randomBytes } from "node:crypto";
import { isIPv6 } from "node:net";
import { constants, hostname } from "node:os";
import type { EndpointProblem } from "../../client";
import { UsageError } from "../../common/errors";
import type { Entry, InstanceName, Layout } from "../layouts";
import type { Metadata, ServiceInstance } from "../service-instance";

export interface RegisterOptions<M = Metadata> {
  /** e.g. `user-srv/loginService` */
  readonly service: string;
  /**
   * Unique name of this copy within the service. A process that restarts under the same name takes over its old
   * entry.
   * @default - host name, process ID and a random part
   */
  readonly instance?: string | undefined;
  /** Address for clients, in any format. Addresses that are only for listening, like `0.0.0.0:8080`, are refused. */
  readonly endpoint: string;
  /** @default {} */
  readonly metadata?: M | undefined;
  /**
   * How long a crashed process is still listed, in seconds. At least 5, because a leader election takes a second or
   * two.
   * @default 15
   */
  readonly ttlSeconds?: number | undefined;
  /**
   * What to do when another process registers under the same name: `yield` leaves the entry to it (the state becomes
   * `replaced`), `retake` writes it again.
   * @default "yield"
   */
  readonly onReplaced?: "yield" | "retake" | undefined;
  /**
   * Signals that withdraw the entry. If the application does not listen to the signal itself, the process then ends
   * as it would without a listener.
   * @default ["SIGTERM", "SIGINT"]
   */
  readonly withdrawOn?: readonly NodeJS.Signals[] | undefined;
}

/**
 * - `registering`: not listed yet; retried until it is
 * - `registered`: listed, and confirmed by a majority of members within the TTL
 * - `recovering`: was listed, but is not confirmed any more or its lease is gone; it is being registered again
 * - `replaced`: another process has registered under the same name
 * - `withdrawn`: closed
 */
export type RegistrationState = "registering" | "registered" | "recovering" | "replaced" | "withdrawn";

export interface StateChange {
  readonly state: RegistrationState;
  readonly previous: RegistrationState;
  /** Reason for the new state, e.g. `its lease had expired or was revoked`. */
  readonly reason: string | undefined;
}

export interface RegistrationEvents<M = Metadata> {
  state: [StateChange];
  /** An attempt failed. It is retried automatically. */
  problem: [EndpointProblem];
  /** The entry was written, for the first time or again. */
  written: [ServiceInstance<M>];
}

/** How a registration ended. */
export interface Withdrawal {
  /**
   * False if no member confirmed it in time. The entry is then removed later, at the latest when its lease expires.
   */
  readonly isConfirmed: boolean;
}

/** What a registration writes. */
export interface Content {
  readonly endpoint: string;
  readonly metadata: object;
  /** Both, as the layout encodes them. */
  readonly value: Buffer;
  /** Number of the update, starting with 0. */
  readonly version: number;
}

/** The options of a registration, validated and with defaults. */
export interface Plan extends InstanceName {
  readonly key: string;
  readonly ttlSeconds: number;
  readonly onReplaced: "yield" | "retake";
  readonly withdrawOn: readonly NodeJS.Signals[];
  readonly content: Content;
}

const DEFAULT_TTL_SECONDS = 15;
/**
 * A follower waits 1 to 2 s for its leader before it starts an election: election-timeout in
 * https://etcd.io/docs/v3.5/tuning/, up to doubled at random (https://github.com/etcd-io/raft/blob/v3.6.0/raft.go,
 * `resetRandomizedElectionTimeout`).
 */
const LEAST_TTL_SECONDS = 5;
/** Limit of Node's timers: https://nodejs.org/api/timers.html#settimeoutcallback-delay-args */
const GREATEST_TTL_SECONDS = Math.floor((2 ** 31 - 1) / 1000);

const UNCATCHABLE: readonly string[] = ["SIGKILL", "SIGSTOP"];

/** @throws UsageError naming every mistake */
export function planOf(layout: Layout, options: RegisterOptions<object>): Plan {
  const { service, instance = newInstanceName(), endpoint, metadata = {} } = options;
  const {
    ttlSeconds = DEFAULT_TTL_SECONDS,
    onReplaced = "yield",
    withdrawOn = ["SIGTERM", "SIGINT"],
  } = options;
  const mistakes = mistakesOf({ endpoint, metadata });
  const key = keyOf(layout, service, instance, mistakes);
  if (!Number.isInteger(ttlSeconds) || ttlSeconds < LEAST_TTL_SECONDS || ttlSeconds > GREATEST_TTL_SECONDS)
    mistakes.push(
      `ttlSeconds must be a whole number from ${LEAST_TTL_SECONDS} to ${GREATEST_TTL_SECONDS}, got ${String(ttlSeconds)}`,
    );
  if (!["yield", "retake"].includes(onReplaced))
    mistakes.push(`onReplaced must be "yield" or "retake", got ${shown(onReplaced)}`);
  for (const signal of withdrawOn)
    if (!(signal in constants.signals) || UNCATCHABLE.includes(signal))
      mistakes.push(`withdrawOn must contain signals that a process can handle, got ${shown(signal)}`);
  throwIfAny(mistakes);
  const content = contentOf(layout, { service, instance }, { endpoint, metadata }, 0);
  return { service, instance, key, ttlSeconds, onReplaced, withdrawOn, content };
}

/** @throws UsageError naming all mistakes */
export function contentOf(
  layout: Layout,
  name: InstanceName,
  { endpoint, metadata }: Pick<Content, "endpoint" | "metadata">,
  version: number,
): Content {
  throwIfAny(mistakesOf({ endpoint, metadata }));
  // A copy, as readers see it: later changes of the application's object have no effect in etcd.
  const copy = JSON.parse(JSON.stringify(metadata)) as object;
  const value = lastingBuffer(layout.encode({ ...name, endpoint, metadata: copy }));
  return { endpoint, metadata: copy, value, version };
}

/** With a random part, because containers often have the same host name and process ID. */
function newInstanceName(): string {
  return `${hostname()}-${process.pid}-${randomBytes(4).toString("hex")}`;
}

/**
 * Does not use Node's buffer pool: `Buffer.from` would keep 8 KiB in memory for each short value that is still in use.
 */
export function lastingBuffer(text: string): Buffer {
  return Buffer.alloc(Buffer.byteLength(text), text);
}

function mistakesOf({ endpoint, metadata }: Entry): string[] {
  const mistakes: string[] = [];
  if (typeof endpoint !== "string" || endpoint === "")
    mistakes.push(`endpoint must be an address like "10.0.3.7:8080", got ${shown(endpoint)}`);
  else mistakes.push(...addressMistakes(endpoint));
  const problem = jsonProblem(metadata);
  if (problem !== undefined) mistakes.push(`metadata ${problem}`);
  return mistakes;
}

/** Hosts with which servers listen on all addresses: as `URL` writes them, and the wildcards of other languages. */
const UNSPECIFIED_HOSTS = ["0.0.0.0", "[::]", "[::ffff:0:0]", "", "*", "+"];

/** Finds addresses that a server can listen on, but no client can connect to. Other formats are not checked. */
function addressMistakes(endpoint: string): string[] {
  // Paths of sockets and plain numbers are not network addresses.
  if (/^(unix|\d+$)/.test(endpoint)) return [];
  const authority = /^(?:[\w+.-]+:\/{2,3}|\/\/)?(?:[^/@]*@)?([^/?#]*)/.exec(endpoint.trim())?.[1] ?? "";
  if (authority === "") return [];
  // Without brackets, the end of an IPv6 address looks like a port.
  const [, host = authority, port] = (isIPv6(authority) ? null : /^(.*):(\d+)$/.exec(authority)) ?? [];
  const mistake = (reason: string): string[] => [`endpoint ${shown(endpoint)} ${reason}`];
  if (UNSPECIFIED_HOSTS.includes(normalizedHost(host)))
    return mistake(
      "is an address to listen on, which clients cannot connect to: use the address or name of this machine",
    );
  return Number(port) === 0 && !/^[^[].*:/.test(host)
    ? mistake("has the port 0, which clients cannot connect to: use the port that the server listens on")
    : [];
}

function normalizedHost(host: string): string {
  const url = `http://${isIPv6(host) ? `[${host}]` : host}`;
  return URL.canParse(url) ? new URL(url).hostname : host;
}

function keyOf(layout: Layout, service: string, instance: string, mistakes: string[]): string {
  try {
    return layout.keyOf(service, instance);
  } catch (error) {
    if (!(error instanceof UsageError)) throw error;
    mistakes.push(error.message);
    return "";
  }
}

function jsonProblem(metadata: unknown): string | undefined {
  if (typeof metadata !== "object" || metadata === null || Array.isArray(metadata))
    return `must be an object, got ${shown(metadata)}`;
  try {
    JSON.stringify(metadata);
    return undefined;
  } catch (error) {
    return `cannot be converted to JSON: ${(error as Error).message.split("\n")[0] ?? ""}`;
  }
}

function throwIfAny(mistakes: readonly string[]): void {
  if (mistakes.length > 0)
    throw new UsageError(mistakes.join("; "), { remedy: "Correct the options of the registration." });
}

function shown(value: unknown): string {
  return typeof value === "string" || Array.isArray(value) ? JSON.stringify(value) : String(value);
}
