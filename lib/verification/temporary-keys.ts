import { randomBytes } from "node:crypto";
import { setMaxListeners } from "node:events";
import { EndpointProblem, isAboutUser, pause, settle, type Endpoint, type MemberClient } from "../client";
import type { StatusAnswer } from "./probes/member-status";

/** Prefix of all keys that `verify` writes. With authentication, the user needs access to them. */
export const verificationPrefix = "/cdktf-etcd/verify/";

/** The prefix of a single verification. */
export const randomKeyPrefix = (): string => `${verificationPrefix}${randomBytes(8).toString("hex")}/`;

/** @throws EndpointProblem */
export async function putKey(
  member: MemberClient,
  key: string,
  value: string,
  leaseId: string,
): Promise<void> {
  const request = { key: Buffer.from(key), value: Buffer.from(value), lease: leaseId };
  await member.call((etcd, options) => etcd.kv.put(request, options));
}

/** A member that is asked for a lease. */
interface Grantor {
  readonly endpoint: Endpoint;
  readonly client: MemberClient;
  readonly status: Promise<StatusAnswer>;
}

export interface LeaseGrant {
  readonly id: string;
  /** The granted TTL. etcd has a minimum, which depends on the election timeout. */
  readonly ttlSeconds: number;
  /** The member that granted it. */
  readonly by: Grantor;
  readonly clusterId: string;
}

/** After this, the next member is asked as well: the first one may be partitioned. A grant takes a few milliseconds. */
const hedgeMs = 150;

/**
 * Requests a lease from the first member that responds, and from the next one if that takes long. If two members grant
 * a lease, the second one is revoked.
 *
 * @throws EndpointProblem if no member grants one
 */
export async function grantLease(
  members: readonly Grantor[],
  ttlSeconds: number,
  signal: AbortSignal | undefined,
): Promise<LeaseGrant> {
  let asked = 0;
  const settled = new AbortController();
  const stop = signal === undefined ? settled.signal : AbortSignal.any([signal, settled.signal]);
  // Each endpoint adds a listener, and Node warns if there are more than ten.
  setMaxListeners(0, stop);
  const attempts = members.map(async (by): Promise<LeaseGrant> => {
    const status = await by.status;
    if (!status.ok && isAboutUser(status.problem.kind)) throw status.problem;
    if (!status.ok || status.value.isLearner) throw new Error("no voting member");
    if (!(await pause(hedgeMs * asked++, stop))) throw new Error("no longer needed");
    const { ID: id, TTL } = await by.client.call((etcd, options) =>
      etcd.leaseClient.leaseGrant({ TTL: ttlSeconds }, options),
    );
    const lease = { id, ttlSeconds: Number(TTL), by, clusterId: status.value.clusterId };
    if (settled.signal.aborted) {
      await revokeLease(lease);
      throw new Error("no longer needed");
    }
    return lease;
  });
  try {
    return await Promise.any(attempts);
  } catch (error) {
    const causes = error instanceof AggregateError ? (error.errors as unknown[]) : [];
    const problem = causes.find((cause) => cause instanceof EndpointProblem);
    throw (
      problem ??
      new EndpointProblem("unknown", "no voting member answers", { detail: String(error), cause: error })
    );
  } finally {
    settled.abort();
  }
}

/** Revokes the lease, which deletes its keys. If that fails, they expire. */
export async function revokeLease({ by, id }: LeaseGrant): Promise<void> {
  await settle(by.client.call((etcd, options) => etcd.leaseClient.leaseRevoke({ ID: id }, options)));
}
