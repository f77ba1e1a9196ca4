import type { Restore } from "../../backups/backup";
import { parseOutputs, type ClusterOutputs } from "../../cluster/outputs";
import { ExternalError } from "../../common/errors";
import type { Io } from "../../project/io";
import { outputsFrom } from "../../project/outputs-file";
import type { OpenOptions } from "../target";
import { BucketClient, type BucketAddress } from "./backups/bucket-client";
import { readRestore } from "./backups/restore-machines";
import { BucketLock } from "./lock";

/** Holds what a command on AWS must release when it ends: the cluster's lock, temporary folders, and tunnels. */
export class AwsSession {
  /** The cluster's raw Terraform output from the start of the session; undefined if the cluster is not deployed. */
  output: unknown;
  private bucket: BucketAddress | undefined;
  private lock: BucketLock | undefined;
  private hasWarned = false;
  private readonly cleanUps: (() => void | Promise<void>)[] = [];

  private constructor(
    readonly options: OpenOptions,
    readonly io: Io,
  ) {}

  static async with<T>(options: OpenOptions, io: Io, use: (session: AwsSession) => Promise<T>): Promise<T> {
    const session = new AwsSession(options, io);
    try {
      return await use(session);
    } finally {
      await session.releaseLock();
      for (const cleanUp of session.cleanUps.toReversed()) await cleanUp();
    }
  }

  /** Stores the cluster's Terraform output and, in `change` mode, takes a lock in S3 against concurrent changes. */
  async open(mode: "read" | "change", output: unknown): Promise<void> {
    this.output = output;
    this.bucket = parseOutputs(output)?.aws;
    // No lock is taken with `--no-lock`, or before the first deploy has created the bucket.
    if (mode === "change" && this.options.lock !== false && this.bucket !== undefined) {
      this.lock = await BucketLock.take(this.bucket, this.io);
    }
  }

  /** Registers a clean-up function that runs when the session ends. */
  readonly defer = (cleanUp: () => void | Promise<void>): void => void this.cleanUps.push(cleanUp);

  readonly checkLock = async (): Promise<void> => this.lock?.check();

  async releaseLock(): Promise<void> {
    await this.lock?.release();
    this.lock = undefined;
  }

  /**
   * The cluster's Terraform output ({@link output}), parsed and validated.
   *
   * @throws {ExternalError} if `output` is missing or invalid
   */
  get outputs(): ClusterOutputs {
    return outputsFrom(this.output, "the Terraform state");
  }

  readonly readRestore = async (): Promise<Restore | undefined> => {
    const { bucket, io } = this;
    if (bucket === undefined) return undefined;
    try {
      return await readRestore(new BucketClient(bucket, io.signal));
    } catch (error) {
      // A run without the lock may have no bucket, or no credentials for it.
      if (!(error instanceof ExternalError) || this.lock !== undefined) throw error;
      if (!this.hasWarned) io.onLine(`warning: cannot check for an unfinished restore: ${error.message}`);
      this.hasWarned = true;
      return undefined;
    }
  };
}
