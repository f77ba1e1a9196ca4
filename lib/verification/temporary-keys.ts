import { randomBytes } from "node:crypto";
import { settle, type MemberClient } from "../client";

/** Prefix of all keys that `verify` writes. With authentication, the user needs access to them. */
export const verificationPrefix = "/cdktf-etcd/verify/";

/** Returns a new random key prefix for a single verification. */
export const randomKeyPrefix = (): string => `${verificationPrefix}${randomBytes(8).toString("hex")}/`;

/**
 * The lease TTL of the test keys that `verify` writes, as a multiple of the request timeout. It is long, because the
 * keys must still exist when they are read back, and a slow member can delay that by several timeouts.
 */
const TTL_IN_CALL_TIMEOUTS = 12;

/** The keys that one verification writes. Each has a lease, so that it expires even if this process is killed. */
export class TemporaryKeys {
  private readonly revocations: (() => Promise<unknown>)[] = [];
  private isRemoved = false;

  constructor(private readonly callTimeoutMs: number) {}

  /**
   * Writes `key` with an empty value and a new lease through this member. Does nothing once `remove()` was called.
   *
   * @throws EndpointProblem
   */
  async put(member: MemberClient, key: string): Promise<void> {
    // The checks of an aborted verification go on until the clients are closed.
    if (this.isRemoved) return;
    const TTL = Math.ceil((TTL_IN_CALL_TIMEOUTS * this.callTimeoutMs) / 1000);
    const granted = member.call((etcd, options) => etcd.leaseClient.leaseGrant({ TTL }, options));
    this.revocations.push(async () => {
      const { ID } = await granted;
      return member.call((etcd, options) => etcd.leaseClient.leaseRevoke({ ID }, options));
    });
    const request = { key: Buffer.from(key), lease: (await granted).ID };
    await member.call((etcd, options) => etcd.kv.put(request, options));
  }

  /** Deletes the temporary keys by revoking their leases. Errors are ignored, because the leases expire anyway. */
  async remove(): Promise<void> {
    this.isRemoved = true;
    await Promise.all(this.revocations.map((revoke) => settle(revoke())));
  }
}
