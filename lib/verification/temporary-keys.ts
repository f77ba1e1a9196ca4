import { randomBytes } from "node:crypto";
import { settle, type MemberClient } from "../client";

/** Prefix of all keys that `verify` writes. With authentication, the user needs access to them. */
export const verificationPrefix = "/cdktf-etcd/verify/";

/** Returns a new random key prefix for a single verification. */
export const randomKeyPrefix = (): string => `${verificationPrefix}${randomBytes(8).toString("hex")}/`;

/**
 * The TTL of the keys' leases, as a multiple of the call timeout. The keys are read when the slowest member has written
 * its own, which can take several call timeouts.
 */
const TTL_IN_CALL_TIMEOUTS = 12;

/** The keys that one verification writes. Each has a lease, so that it expires even if this process is killed. */
export class TemporaryKeys {
  private readonly revocations: (() => Promise<unknown>)[] = [];
  private isRemoved = false;

  constructor(private readonly callTimeoutMs: number) {}

  /**
   * Writes an empty key with a new lease through this member. Does nothing after `remove`.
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

  /** Revokes the leases, which deletes the keys. If that fails, they expire. */
  async remove(): Promise<void> {
    this.isRemoved = true;
    await Promise.all(this.revocations.map((revoke) => settle(revoke())));
  }
}
