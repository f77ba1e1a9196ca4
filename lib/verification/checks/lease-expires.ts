import { pause, settle, type MemberClient } from "../../client";
import {
  checkEach,
  failed,
  passed,
  requestFailure,
  skipIfOtherCluster,
  skipped,
  type Check,
  type CheckContext,
  type Finding,
} from "../check";
import type { MemberStatus } from "../probes/member-status";
import { grantLease, putKey, revokeLease, type LeaseGrant } from "../temporary-keys";

/** etcd has a minimum of 1.5 election timeouts, rounded up to seconds: `minTTL` in its etcdserver/server.go. */
const shortestTtlSeconds = 1;
/** Used if the shortest lease expires before a busy cluster has written the key. */
const longerTtlSeconds = 10;
const pollIntervalMs = 50;
/** Allowed delay. etcd checks for expired leases twice a second, and a new leader extends all leases. */
const graceMs = 5000;

interface Leased {
  readonly key: string;
  readonly lease: LeaseGrant;
  readonly grantedAt: number;
  /** Latest time at which the lease expires. */
  readonly expiresAt: number;
  /** Earliest time at which the lease expires. */
  readonly expiresNotBefore: number;
}

export const leaseExpires: Check = {
  id: "lease-expires",
  title: "lease expiry",
  run: async (context) => {
    let answer = await settle(grantKey(context, shortestTtlSeconds));
    if (!answer.ok && answer.problem.kind === "lease-not-found")
      answer = await settle(grantKey(context, longerTtlSeconds));
    if (!answer.ok) {
      // `no-alarms` reports this.
      if (answer.problem.kind === "no-space") return [skipped("the alarm NOSPACE is active")];
      const statuses = await Promise.all(context.members.map(({ status }) => status));
      if (!statuses.some(({ ok }) => ok)) return [skipped("no member responds")];
      return [requestFailure("the lease was not granted", answer.problem)];
    }
    const leased = answer.value;
    if (await takesTooLong(context, leased)) {
      await revokeLease(leased.lease);
      const reason = `the lease lasts ${leased.lease.ttlSeconds} s: too long to wait while a member does not respond`;
      return [skipped(reason)];
    }
    const findings = await checkEach(
      context,
      ({ client }, status) =>
        skipIfOtherCluster(status, leased.lease) ?? follow(context, client, status, leased),
    );
    const has = (expected: Finding["outcome"]): boolean =>
      findings.some(({ outcome }) => outcome === expected);
    if (has("failed") || !has("passed")) await revokeLease(leased.lease);
    return findings;
  },
};

async function grantKey({ members, keyPrefix, signal }: CheckContext, ttlSeconds: number): Promise<Leased> {
  const askedAt = performance.now();
  const lease = await grantLease(members, ttlSeconds, signal);
  const grantedAt = performance.now();
  const ttlMs = lease.ttlSeconds * 1000;
  const key = `${keyPrefix}lease`;
  await putKey(lease.by.client, key, lease.by.endpoint.label, lease.id);
  return { key, lease, grantedAt, expiresAt: grantedAt + ttlMs, expiresNotBefore: askedAt + ttlMs };
}

/** Whether the lease lasts longer than this verification may take. */
async function takesTooLong({ endsAt, facts }: CheckContext, { expiresAt }: Leased): Promise<boolean> {
  const outlasts = (): boolean => expiresAt > (endsAt() ?? Infinity);
  if (!outlasts()) return false;
  await facts;
  return outlasts();
}

/** Polls one member's database until the key is deleted. */
async function follow(
  context: CheckContext,
  client: MemberClient,
  { isLearner }: MemberStatus,
  leased: Leased,
): Promise<Finding> {
  const { key, lease, grantedAt, expiresAt, expiresNotBefore } = leased;
  // First check that the key exists, unless the lease may expire during the request.
  if (!isLearner && performance.now() < (grantedAt + expiresAt) / 2) {
    const present = await settle(hasKey(client, key));
    if (present.ok && !present.value && performance.now() < expiresNotBefore) {
      const remedy = "Check the leader's log for clock jumps and elections.";
      return failed("the key was deleted before its lease expired", remedy);
    }
  }
  await pause(expiresAt - performance.now(), context.signal);
  for (;;) {
    const present = await settle(hasKey(client, key, { isSerializable: true }));
    const ageSeconds = ((performance.now() - grantedAt) / 1000).toFixed(1);
    if (!present.ok) return requestFailure("the key could not be read", present.problem);
    if (!present.value) return passed(`a lease of ${lease.ttlSeconds} s expired after ${ageSeconds} s`);
    const overdue = `a lease of ${lease.ttlSeconds} s has not expired after ${ageSeconds} s`;
    if (performance.now() > (context.endsAt() ?? Infinity))
      return skipped(`${overdue}: too long to wait while a member does not respond`);
    if (performance.now() > expiresAt + graceMs)
      return failed(overdue, "Check the leader's load, disk and log: it expires the leases.");
    if (!(await pause(pollIntervalMs, context.signal))) return skipped("interrupted");
  }
}

/** @param options.isSerializable reads from this member's own database, which also works for learners */
async function hasKey(member: MemberClient, key: string, { isSerializable = false } = {}): Promise<boolean> {
  const request = { key: Buffer.from(key), keys_only: true, serializable: isSerializable };
  const { kvs } = await member.call((etcd, options) => etcd.kv.range(request, options), {
    needsQuorum: !isSerializable,
  });
  return kvs.length > 0;
}
