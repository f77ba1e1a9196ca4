import { parseEndpoints, type Address } from "./endpoint";
import { MemberClient, type MemberClientOptions } from "./member-client";
import { EndpointProblem, restate, type ProblemKind } from "./problem";

export interface ClusterClientOptions extends Omit<MemberClientOptions, "isForSnapshots"> {
  /** Client URLs of all members, for example `https://10.0.1.10:2379`. */
  readonly endpoints: readonly string[];
  /**
   * The address to connect to for an endpoint, for example the local end of a tunnel.
   * @default - the endpoint's own host and port
   */
  readonly connectTo?: ((endpoint: string) => Address | undefined) | undefined;
}

/** How long to wait for a member's response before sending the same request to the next member in parallel. */
const HEDGE_AFTER_MS = 300;

interface HedgeOptions {
  /** Member to send the request to first. @default - a random member, preferably one that is not failing */
  readonly first?: MemberClient | undefined;
  readonly signal?: AbortSignal | undefined;
}

/** A client for all members of a cluster, for requests that any of them can answer. */
export class ClusterClient {
  /** The members in random order, so that not all applications use the same member. */
  private readonly shuffled: readonly MemberClient[];

  private constructor(readonly all: readonly MemberClient[]) {
    this.shuffled = shuffle(all);
  }

  /**
   * Creates a client without connecting.
   *
   * @throws UsageError for invalid endpoints. Invalid certificates fail the first call.
   */
  static open({ endpoints, connectTo, ...options }: ClusterClientOptions): ClusterClient {
    const members = parseEndpoints({ endpoints, connectTo }).map(
      (endpoint) => new MemberClient(endpoint, options),
    );
    return new ClusterClient(members);
  }

  /** Opens a client, and closes it when `use` has settled. */
  static async with<T>(
    options: ClusterClientOptions,
    use: (client: ClusterClient) => Promise<T>,
  ): Promise<T> {
    const client = ClusterClient.open(options);
    try {
      return await use(client);
    } finally {
      client.close();
    }
  }

  /** Returns the members in the order in which to try them: working ones first, the most recently failed one last. */
  ranked(): readonly MemberClient[] {
    return this.shuffled.toSorted((a, b) =>
      a.failingSince === b.failingSince ? 0 : a.failingSince - b.failingSince,
    );
  }

  /**
   * Sends a request to one member, and to the next whenever a member is slow or fails. Returns the first successful
   * response. The request must be safe to repeat, because a member that did not respond may still apply it.
   *
   * @throws EndpointProblem if all members fail, or at once if the request itself is refused (e.g. permission denied)
   * @throws the signal's reason if it is aborted
   */
  async hedged<T>(
    ask: (member: MemberClient) => Promise<T>,
    { first, signal }: HedgeOptions = {},
  ): Promise<{ readonly member: MemberClient; readonly value: T }> {
    signal?.throwIfAborted();

    return new Promise((resolve, reject) => {
      const waiting = this.ranked().filter((member) => member !== first);
      if (first !== undefined) waiting.unshift(first);

      let pending = 0;
      let isSettled = false;
      const failures: Failure[] = [];
      let timer: NodeJS.Timeout | undefined;

      const finish = (): void => {
        isSettled = true;
        clearTimeout(timer);
        signal?.removeEventListener("abort", aborted);
      };
      const fail = (error: Error): void => {
        finish();
        reject(error);
      };
      const aborted = (): void => fail(signal?.reason as Error);

      const askNext = (): void => {
        const member = waiting.shift();
        if (member === undefined) return;

        pending += 1;
        clearTimeout(timer);
        timer = setTimeout(askNext, HEDGE_AFTER_MS);

        ask(member).then(
          (value) => {
            if (isSettled) return;
            finish();
            resolve({ member, value });
          },
          (error: unknown) => {
            pending -= 1;
            if (isSettled) return;
            if (!(error instanceof EndpointProblem) || aboutRequest.includes(error.kind)) {
              fail(error as Error);
              return;
            }

            failures.push({ endpoint: member.endpoint.url, problem: error });
            if (waiting.length > 0) askNext();
            else if (pending === 0) fail(mostInformative(failures));
          },
        );
      };

      signal?.addEventListener("abort", aborted, { once: true });
      askNext();
    });
  }

  close(): void {
    for (const member of this.all) member.close();
  }
}

/** Kinds of errors that every member would return for the same request, so that trying another member is pointless. */
const aboutRequest: readonly ProblemKind[] = [
  "user-required",
  "wrong-password",
  "permission-denied",
  "no-space",
  "lease-not-found",
  "compacted",
];

function shuffle<T>(all: readonly T[]): T[] {
  const rest = [...all];
  return Array.from(all, () => rest.splice(Math.floor(Math.random() * rest.length), 1)[0]!);
}

interface Failure {
  readonly endpoint: string;
  readonly problem: EndpointProblem;
}

/** Kinds of errors that concern the whole cluster, not only the member that returned them. */
const aboutCluster: readonly ProblemKind[] = ["no-quorum", "no-leader"];

/**
 * Kinds of errors that say little about the cluster's health, the least informative first. Used to choose which error
 * to report when a request fails on all members.
 */
const LESS_INFORMATIVE: readonly ProblemKind[] = [
  "learner",
  "unknown-host",
  "no-route",
  "refused",
  "disconnected",
  "unknown",
  "timed-out",
];

function weight({ kind }: EndpointProblem): number {
  if (aboutCluster.includes(kind)) return LESS_INFORMATIVE.length + 1;
  const index = LESS_INFORMATIVE.indexOf(kind);
  return index < 0 ? LESS_INFORMATIVE.length : index;
}

/**
 * Picks the error to report when a request has failed on all members: the one that says most about the cluster. Its
 * message is prefixed with the endpoint.
 *
 * @param failures must not be empty
 */
function mostInformative(failures: readonly Failure[]): EndpointProblem {
  const { endpoint, problem } = failures.reduce((most, failure) =>
    weight(failure.problem) > weight(most.problem) ? failure : most,
  );
  return restate(problem, problem.kind, `${endpoint}: ${problem.message}`, problem);
}
