import type * as Sdk from "@aws-sdk/client-s3";
import type * as Cockatiel from "cockatiel";
import type * as ProxyAgent from "https-proxy-agent";
import { setMaxListeners } from "node:events";
import { createReadStream, statSync } from "node:fs";
import type { Readable } from "node:stream";
import { pipeline } from "node:stream/promises";
import { createGunzip } from "node:zlib";
import { writeChunks } from "../../../backups/chunks";
import { quotedCommand } from "../../../common/advice";
import { ExternalError } from "../../../common/errors";
import { lazyRequire } from "../../../common/lazy-require";
import { humanizeBytes } from "../../../common/messages";
import { proxyFor } from "../../../common/proxy";

/** S3's limit for one PUT: https://docs.aws.amazon.com/AmazonS3/latest/userguide/upload-objects.html */
const MAX_UPLOAD_BYTES = 5 * 2 ** 30;
/** Number of retries of an S3 upload or download. Three attempts in all match the AWS SDK's default. */
const TRANSFER_RETRIES = 2;
const RETRY_DELAY_MS = 1000;
/** Matches the network error codes that the AWS SDK retries. Source: service-error-classification in @smithy/core. */
const NETWORK_CODE = /^E(CONNRESET|CONNREFUSED|PIPE|TIMEDOUT|HOSTUNREACH|NETUNREACH|NOTFOUND|AI_AGAIN)$/;

export const CHECK_NETWORK = "check your network, and whether S3 has an outage";
export const CHECK_CREDENTIALS = "check your AWS credentials, and their permissions for the bucket";

type RequestError = NodeJS.ErrnoException & Partial<Pick<Sdk.S3ServiceException, "$metadata">>;

export interface ObjectVersion {
  readonly key: string;
  /** S3's ID of the version. @default - the current version */
  readonly versionId?: string | undefined;
}

export interface BucketAddress {
  readonly bucket: string;
  readonly region: string;
}

/** S3 client for the cluster's bucket, with the AWS credentials of the environment. Failures are `ExternalError`s. */
export class BucketClient {
  private readonly s3: Sdk.S3;
  private readonly name: string;
  private readonly options: { abortSignal?: AbortSignal };

  constructor({ bucket, region }: BucketAddress, signal?: AbortSignal) {
    // The warning is about future versions of the SDK.
    process.env["AWS_SDK_JS_NODE_VERSION_SUPPORT_WARNING_DISABLED"] ??= "true";
    const { S3 } = lazyRequire("@aws-sdk/client-s3") as typeof Sdk;
    const { HttpsProxyAgent } = lazyRequire("https-proxy-agent") as typeof ProxyAgent;

    const proxy = proxyFor(`https://${bucket}.s3.${region}.amazonaws.com`);
    const agent = proxy && { httpsAgent: new HttpsProxyAgent(proxy.url, { headers: proxy.headers }) };
    this.s3 = new S3({
      region,
      requestHandler: { connectionTimeout: 10_000, socketTimeout: 120_000, ...agent },
    });
    // Without a logger, the SDK does not print that it cannot retry an upload. `transfer` retries it.
    this.s3.middlewareStack.add((next, context) => {
      delete context.logger;
      return next;
    });
    this.name = bucket;

    // Each request listens to the signal, and the list of backups sends many at once.
    if (signal !== undefined) setMaxListeners(0, signal);
    this.options = signal === undefined ? {} : { abortSignal: signal };
  }

  url(key: string): string {
    return `s3://${this.name}/${key}`;
  }

  versions(prefix: string): Promise<Sdk.ObjectVersion[]> {
    return this.attempt("list", prefix, async () => {
      const found: Sdk.ObjectVersion[] = [];
      let page: Sdk.ListObjectVersionsOutput | undefined;
      do {
        const after = { KeyMarker: page?.NextKeyMarker, VersionIdMarker: page?.NextVersionIdMarker };
        page = await this.s3.listObjectVersions(
          { Bucket: this.name, Prefix: prefix, ...after },
          this.options,
        );
        found.push(...(page.Versions ?? []));
      } while (page.IsTruncated === true);
      return found;
    });
  }

  /**
   * Reads the user-defined metadata of an object.
   *
   * @returns undefined if the object does not exist (404), or is encrypted with a customer-provided key (400)
   * @see https://docs.aws.amazon.com/AmazonS3/latest/API/API_HeadObject.html
   */
  metadata(object: ObjectVersion): Promise<Record<string, string> | undefined> {
    return this.attempt("read", object.key, async () => {
      try {
        const { Metadata = {} } = await this.s3.headObject(this.input(object), this.options);
        return Metadata;
      } catch (error) {
        const status = (error as RequestError).$metadata?.httpStatusCode;
        if (status === 400 || status === 404) return undefined;
        throw error;
      }
    });
  }

  /** Reads a JSON object and its ETag; undefined if the object does not exist. */
  readJson(key: string): Promise<{ value: unknown; etag: string | undefined } | undefined> {
    return this.attempt("read", key, async () => {
      const found = await this.s3.getObject(this.input({ key }), this.options).catch(ignoring("NoSuchKey"));
      if (found?.Body === undefined) return undefined;
      return { value: JSON.parse(await found.Body.transformToString()) as unknown, etag: found.ETag };
    });
  }

  /**
   * Writes a value to the bucket as JSON.
   *
   * @returns false if the condition is not met
   * @see https://docs.aws.amazon.com/AmazonS3/latest/userguide/conditional-writes.html
   */
  writeJson(
    key: string,
    value: object,
    condition: Pick<Sdk.PutObjectRequest, "IfMatch" | "IfNoneMatch"> = {},
  ): Promise<boolean> {
    return this.attempt("write", key, async () => {
      const input = { ...(await this.destination(key)), ...condition, Body: JSON.stringify(value) };
      const written = await this.s3
        .putObject(input, this.options)
        .catch(ignoring("PreconditionFailed", "ConditionalRequestConflict"));
      return written !== undefined;
    });
  }

  /** Downloads an object to a file that only its owner can read. */
  download(object: ObjectVersion, file: string, { decompress = false, offsetBytes = 0 } = {}): Promise<void> {
    return this.transfer("download", object.key, async () => {
      const Range = offsetBytes === 0 ? undefined : `bytes=${offsetBytes}-`;
      const { Body } = await this.s3.getObject({ ...this.input(object), Range }, this.options);
      await pipeline([Body as Readable, ...(decompress ? [createGunzip()] : []), writeChunks(file)]);
    });
  }

  async upload(file: string, key: string): Promise<ObjectVersion> {
    const { size } = statSync(file);
    if (size > MAX_UPLOAD_BYTES) {
      const reason = `its ${humanizeBytes(size)} exceed S3's limit of 5 GiB for one upload`;
      throw new ExternalError(`cannot upload ${this.url(key)}: ${reason}`, {
        remedy: `for smaller backups, compact the cluster's history, then run ${quotedCommand("defrag")}`,
      });
    }

    return this.transfer("upload", key, async () => {
      const destination = await this.destination(key);
      const Body = createReadStream(file);
      const { VersionId } = await this.s3
        .putObject({ ...destination, ContentLength: size, Body }, this.options)
        .finally(() => Body.destroy());
      return { key, versionId: VersionId };
    });
  }

  async copy({ key, versionId }: ObjectVersion, to: string): Promise<void> {
    const version = versionId === undefined ? "" : `?versionId=${encodeURIComponent(versionId)}`;
    const CopySource = `${this.name}/${encodeURI(key)}${version}`;
    await this.attempt("copy", key, async () =>
      this.s3.copyObject({ ...(await this.destination(to)), CopySource }, this.options),
    );
  }

  async delete(key: string): Promise<void> {
    await this.attempt("delete", key, () => this.s3.deleteObject(this.input({ key }), this.options));
  }

  private input({ key, versionId }: ObjectVersion) {
    return { Bucket: this.name, Key: key, VersionId: versionId };
  }

  /**
   * Returns the S3 request parameters for writing an object: bucket, key, and the bucket's default encryption settings,
   * if readable.
   *
   * @see https://docs.aws.amazon.com/AmazonS3/latest/userguide/UsingKMSEncryption.html#require-sse-kms
   */
  private async destination(key: string) {
    const found = await this.s3
      .getBucketEncryption({ Bucket: this.name }, this.options)
      .catch(ignoring("AccessDenied", "ServerSideEncryptionConfigurationNotFoundError"));
    const rule = found?.ServerSideEncryptionConfiguration?.Rules?.[0]?.ApplyServerSideEncryptionByDefault;
    return {
      ...this.input({ key }),
      // Policies can deny uploads that do not request encryption.
      ServerSideEncryption: rule?.SSEAlgorithm,
      // Without the KMS key, S3 would use aws/s3.
      SSEKMSKeyId: rule?.KMSMasterKeyID,
    };
  }

  /**
   * Runs an S3 upload or download, and retries it after a transient failure, which the AWS SDK does not do for streams.
   */
  private transfer<T>(verb: string, key: string, request: () => Promise<T>): Promise<T> {
    const { ConstantBackoff, handleWhen, retry } = lazyRequire("cockatiel") as typeof Cockatiel;
    // The SDK sets `attempts` if it has already retried the request.
    const failures = handleWhen((error: RequestError) => isTransient(error) && !error.$metadata?.attempts);
    const policy = retry(failures, {
      maxAttempts: TRANSFER_RETRIES,
      backoff: new ConstantBackoff(RETRY_DELAY_MS),
    });
    return this.attempt(verb, key, () => policy.execute(request, this.options.abortSignal));
  }

  private async attempt<T>(verb: string, key: string, request: () => Promise<T>): Promise<T> {
    try {
      return await request();
    } catch (error) {
      this.options.abortSignal?.throwIfAborted();
      const { message, code, name } = error as RequestError;
      throw new ExternalError(`cannot ${verb} ${this.url(key)}: ${message || (code ?? name)}`, {
        remedy: remedyFor(error as RequestError),
        cause: error,
      });
    }
  }
}

/**
 * Whether an S3 error is worth retrying: a network error, a 5xx status, or a timeout. That includes `RequestTimeout`,
 * which S3 sends with status 400 for a stalled upload.
 */
export function isTransient({ name, code = "", $metadata }: RequestError): boolean {
  const isTimeout = name === "TimeoutError" || name === "RequestTimeout";
  return isTimeout || NETWORK_CODE.test(code) || ($metadata?.httpStatusCode ?? 0) >= 500;
}

function remedyFor(error: RequestError): string | undefined {
  if (isTransient(error)) return CHECK_NETWORK;
  // Errors of the file system, of TLS and of gzip have a code.
  if (error.code !== undefined) return undefined;
  return CHECK_CREDENTIALS;
}

function ignoring(...names: readonly string[]): (error: Error) => undefined {
  return (error) => {
    if (!names.includes(error.name)) throw error;
  };
}
