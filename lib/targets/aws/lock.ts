import { randomUUID } from "node:crypto";
import { RESTORE_KEYS } from "../../cluster/bucket";
import { ExternalError } from "../../common/errors";
import { pause, pollUntil } from "../../common/poll";
import type { Progress } from "../../common/print";
import { lockedBy, runName } from "../lock";
import { BucketClient, CHECK_NETWORK, isTransient, type BucketAddress } from "./backups/bucket-client";

/** How long the cluster's lock must go without renewal before a waiting command may take it over. */
const TTL_MS = 30_000;
const RENEW_MS = 5000;
const POLL_MS = 1000;

const NEEDED_CREDENTIALS =
  "use AWS credentials in the environment that allow s3:ListBucket, s3:GetEncryptionConfiguration, s3:GetObject and s3:PutObject for this bucket, and kms:Decrypt and kms:GenerateDataKey for its key; a role that only Terraform's provider assumes is not used";

/**
 * A lock that lets only one command at a time change a cluster on AWS. It is an S3 object that the holder keeps
 * renewing, so it works without an etcd quorum.
 * Terraform's state lock cannot do this job: it covers only one of a command's Terraform runs, and it never expires.
 */
export class BucketLock {
  private readonly name = runName();
  private readonly released = new AbortController();
  private renewing: Promise<void> | undefined;

  private constructor(private readonly bucket: BucketClient) {}

  /**
   * Locks the cluster against other commands with an S3 object, and renews the lock until the caller releases it.
   *
   * @returns undefined if the cluster's S3 bucket does not exist
   * @throws {ExternalError} if another command has the lock, or it cannot be read or written
   */
  static async take(address: BucketAddress, progress: Progress): Promise<BucketLock | undefined> {
    // Without the signal, so that an interrupted run can release the lock.
    const lock = new BucketLock(new BucketClient(address));
    try {
      await lock.acquire(progress);
    } catch (error) {
      if (!(error instanceof ExternalError) || !(error.cause instanceof Error)) throw error;
      // A missing bucket is not an error, so that a deploy can create it again.
      if (error.cause.name === "NoSuchBucket") return undefined;
      const advice = isTransient(error.cause) ? CHECK_NETWORK : NEEDED_CREDENTIALS;
      throw new ExternalError(`cannot lock the cluster: ${error.message}`, {
        remedy: `${advice}\nif no other run is changing the cluster, you can add --no-lock instead`,
        cause: error,
      });
    }
    lock.renewing = lock.renew();
    return lock;
  }

  /**
   * Checks that this run still holds the lock.
   *
   * @throws {ExternalError} if this run has lost the lock, e.g. while a laptop slept
   */
  async check(): Promise<void> {
    const { holder = "another run" } = await this.read();
    if (holder !== this.name) {
      throw new ExternalError(`this run has lost the cluster's lock to ${holder}`, {
        remedy: "wait until that run has finished, then run the same command again",
      });
    }
  }

  async release(): Promise<void> {
    this.released.abort();
    await this.renewing;
  }

  private async acquire({ signal, onLine }: Progress): Promise<void> {
    const { holder, etag } = await this.read();
    if (holder !== undefined) {
      onLine(`the cluster is locked by ${holder}; checking whether that run has ended`);
      const isRenewed = async (): Promise<boolean> => (await this.read()).etag !== etag;
      if (await pollUntil(isRenewed, { signal, timeoutMs: TTL_MS, intervalMs: POLL_MS })) {
        throw lockedBy(holder);
      }
    }
    if (await this.write(this.name, etag)) return;
    // If a response is lost, the SDK repeats the request, whose condition then fails.
    const { holder: winner = "another run" } = await this.read();
    if (winner !== this.name) throw lockedBy(winner);
  }

  private async renew(): Promise<void> {
    // `check` reports a lost lock, and a lock that is not released expires.
    while (await pause(RENEW_MS, this.released.signal)) await this.passTo(this.name).catch(() => undefined);
    await this.passTo(undefined).catch(() => undefined);
  }

  private async passTo(next: string | undefined): Promise<void> {
    const { holder, etag } = await this.read();
    if (holder === this.name) await this.write(next, etag);
  }

  private async read() {
    const found = await this.bucket.readJson(RESTORE_KEYS.lock);
    return { holder: (found?.value as { holder?: string } | undefined)?.holder, etag: found?.etag };
  }

  private write(holder: string | undefined, etag: string | undefined): Promise<boolean> {
    const condition = etag === undefined ? { IfNoneMatch: "*" } : { IfMatch: etag };
    return this.bucket.writeJson(RESTORE_KEYS.lock, { holder, renewal: randomUUID() }, condition);
  }
}
