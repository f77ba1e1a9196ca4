/** Changes of etcd's member list. Each request can be repeated. */
import { ClusterClient, EndpointProblem, isAboutUser, settle, type MemberRequest } from "../client";
import { endpointProblem } from "../client/classify";
import { getStatus, listMembers } from "../client/member-status";
import { AS_OPERATOR, hasDefinition, quotedCommand } from "../common/advice";
import { ExternalError } from "../common/errors";
import { quote } from "../common/messages";
import { pause } from "../common/poll";
import { defaultCallTimeoutMs, type ClusterConnection } from "../verification/options";
import { leaderAndFollowers, type MembersAnswer, type WantedMember } from "./cluster-state";
import { WAIT_LONGER } from "./time-limit";

/**
 * How long to retry a request that etcd rejects. Rejections can be temporary: for example, etcd refuses to add a member
 * until the others have been connected for 5 s (`HealthInterval` in etcdserver).
 */
const ACCEPT_TIMEOUT_MS = 60_000;
const RETRY_MS = 200;
/**
 * Matches a URL that is safe to put in `ETCD_INITIAL_CLUSTER`. A comma or newline, for example, could inject a peer or
 * a line in etcd's environment file.
 */
const PLAIN_URL = /^[\w.:/[\]-]+$/;

export function rootRoleRemedy(): string {
  // The user of this command may be an application, which cannot run `grant` either.
  const grant = quotedCommand("grant", hasDefinition() ? AS_OPERATOR : {});
  return `the cluster has authentication: use --user with a user who has the role root, and set ETCDCTL_PASSWORD\nif the operator has lost this role, ${grant} prints how to get it back`;
}

/** Converts the hexadecimal ID of a `ListedMember` to the decimal form that requests need. */
export const decimal = (id: string): string => BigInt(`0x${id}`).toString();

export interface EtcdRequest {
  /** What the request does, for example `cancel the downgrade`. It follows `cannot` in the error message. */
  readonly purpose: string;
  readonly call: MemberRequest<unknown>;
  /**
   * Pattern for etcd errors that mean "already done" and so count as success, e.g. `member not found` for a removal.
   */
  readonly done?: RegExp;
  /**
   * How long to retry while etcd rejects the request because a learner is not yet in sync with the leader.
   *
   * @default 0
   */
  readonly catchUpMs?: number;
  /** Called before each retry of a failed etcd request. It can throw to stop the retries. */
  readonly onWait?: () => Promise<void>;
  /** Whether only the leader may get the request. @default - any member */
  readonly needsLeader?: boolean;
}

export type NewMember = Omit<WantedMember, "settings">;

/**
 * Asks the members for their statuses, their leader and the member list.
 *
 * @returns undefined if no responding member has a leader, or if the member list cannot be read
 */
export async function askMembers(
  endpoints: readonly string[],
  { tls, user, connectTo }: Pick<ClusterConnection, "tls" | "user" | "connectTo">,
): Promise<MembersAnswer | undefined> {
  if (endpoints.length === 0) return undefined;

  const options = { endpoints, tls, user, connectTo, callTimeoutMs: defaultCallTimeoutMs };
  return ClusterClient.with(options, async (client) => {
    const answers = await Promise.all(client.all.map((member) => settle(getStatus(member))));
    const denied = answers.find((answer) => !answer.ok && isAboutUser(answer.problem.kind));
    if (denied?.ok === false) throw new ExternalError(denied.problem.message, { remedy: rootRoleRemedy() });

    const responding = answers.flatMap((answer, index) =>
      answer.ok ? { member: client.all[index]!, status: answer.value } : [],
    );
    const statuses = responding.map(({ status }) => status);
    for (const { member, status } of leaderAndFollowers(responding)) {
      const list = await settle(listMembers(member));
      if (list.ok) return { leaderId: status.leaderId!, listed: list.value, statuses };
    }
    return undefined;
  });
}

/**
 * Adds a member to the cluster as a learner, unless it is already in etcd's member list.
 *
 * @returns the `ETCD_INITIAL_CLUSTER` with which to start the new member
 * @throws {ExternalError} if the members reject it
 */
export async function addLearner(
  client: ClusterClient,
  { name, peerUrl }: NewMember,
  signal: AbortSignal,
): Promise<string> {
  const members = await untilAccepted({ purpose: `add ${name} to the cluster` }, signal, async () => {
    const { members: listed } = await ask(client, (etcd, call) =>
      etcd.cluster.memberList({ linearizable: true }, call),
    );
    if (listed.some(({ peerURLs }) => peerURLs.includes(peerUrl))) return listed;
    const added = await ask(client, (etcd, call) =>
      etcd.cluster.memberAdd({ peerURLs: [peerUrl], isLearner: true }, call),
    );
    return added.members;
  });

  // The others get their IDs as labels: a member can choose any name, and etcd compares only the URLs.
  const entries = members.flatMap(({ ID, peerURLs }) =>
    peerURLs.map((url) => (url === peerUrl ? `${name}=${url}` : peerEntry(ID, url))),
  );
  return entries.join(",");
}

/** Formats an existing member's entry in `ETCD_INITIAL_CLUSTER` as `<id>=<url>`. Throws if the peer URL is invalid. */
function peerEntry(decimalId: string, url: string): string {
  if (PLAIN_URL.test(url)) return `${decimalId}=${url}`;

  const id = BigInt(decimalId).toString(16);
  throw new ExternalError(`member ${id} has the invalid peer URL ${quote(url)}`, {
    remedy: `correct it with ${quotedCommand(`etcdctl member update ${id} --peer-urls=URL`)}`,
  });
}

/** Sends a request, and retries until etcd accepts it or reports that it was already carried out. Throws on timeout. */
export async function send(client: ClusterClient, request: EtcdRequest, signal: AbortSignal): Promise<void> {
  const deliver = request.needsLeader === true ? askLeader : ask;
  await untilAccepted(request, signal, () =>
    deliver(client, request.call).catch((error: unknown) => {
      // An earlier attempt may have succeeded, although its response did not arrive in time.
      if (request.done === undefined || !isAbout(error, request.done)) throw error;
    }),
  );
}

/** Sends a request to any member that answers. */
async function ask<T>(client: ClusterClient, request: MemberRequest<T>): Promise<T> {
  return (await client.hedged((member) => member.call(request))).value;
}

/** Sends a request to the member that reports that it is the leader. */
async function askLeader<T>(client: ClusterClient, request: MemberRequest<T>): Promise<T> {
  const { member: leader } = await client.hedged(async (member) => {
    const { isLeader } = await getStatus(member);
    if (!isLeader) throw endpointProblem("no-leader", "is not the leader, and no leader responds");
  });
  return leader.call(request);
}

/**
 * Retries a request until etcd accepts it, and returns its result. Gives up after 60 s, or after `catchUpMs` if etcd is
 * waiting for a learner to catch up. Authentication errors are not retried.
 */
export async function untilAccepted<T>(
  { purpose, catchUpMs = 0, onWait }: Pick<EtcdRequest, "purpose" | "catchUpMs" | "onWait">,
  signal: AbortSignal,
  request: () => Promise<T>,
): Promise<T> {
  const began = performance.now();
  for (;;) {
    try {
      return await request();
    } catch (error) {
      if (!(error instanceof EndpointProblem)) throw error;
      const isCatchingUp = isAbout(error, /in sync with leader/);
      const timeoutMs = isCatchingUp ? catchUpMs : ACCEPT_TIMEOUT_MS;
      const mayHelp = !isAboutUser(error.kind) && performance.now() - began < timeoutMs;
      if (mayHelp) await onWait?.();
      if (mayHelp && (await pause(RETRY_MS, signal))) continue;
      signal.throwIfAborted();

      const retry = isCatchingUp
        ? `run the same command again; ${WAIT_LONGER}`
        : "run the same command again when the other members are healthy";
      throw new ExternalError(`cannot ${purpose}: ${error.message}`, {
        remedy: isAboutUser(error.kind) ? rootRoleRemedy() : retry,
        cause: error,
      });
    }
  }
}

const isAbout = (error: unknown, pattern: RegExp): boolean =>
  error instanceof EndpointProblem && pattern.test(error.detail);
