import type * as Sdk from "@aws-sdk/client-s3";
import type * as ProxyAgent from "https-proxy-agent";
import { setMaxListeners } from "node:events";
import { createReadStream, createWriteStream, statSync } from "node:fs";
import type { Readable } from "node:stream";
import { pipeline } from "node:stream/promises";
import { createGunzip } from "node:zlib";
import { ExternalError } from "../../../common/errors";
import { lazyRequire } from "../../../common/lazy-require";
import { proxyFor } from "../../../common/proxy";

export interface ObjectVersion {
  readonly key: string;
  /** @default - the current version */
  readonly versionId?: string | undefined;
}

export interface BucketAddress {
  readonly bucket: string;
  readonly region: string;
}

/** The cluster's bucket, with the AWS credentials of the environment. Failures are `ExternalError`s. */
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
    this.name = bucket;

    // Each request listens to the signal, and the list of backups sends one for each hour at once.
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

  /** @returns undefined if the object does not exist */
  metadata(object: ObjectVersion): Promise<Record<string, string> | undefined> {
    return this.attempt("read", object.key, async () => {
      const head = await this.s3.headObject(this.input(object), this.options).catch(ignoring("NotFound"));
      return head?.Metadata;
    });
  }

  /** @returns undefined if the object does not exist */
  readJson(key: string): Promise<{ value: unknown; etag: string | undefined } | undefined> {
    return this.attempt("read", key, async () => {
      const found = await this.s3.getObject(this.input({ key }), this.options).catch(ignoring("NoSuchKey"));
      if (found?.Body === undefined) return undefined;
      return { value: JSON.parse(await found.Body.transformToString()) as unknown, etag: found.ETag };
    });
  }

  /**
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

  /** Only the owner can read the file. */
  download(object: ObjectVersion, file: string, { decompress = false, offsetBytes = 0 } = {}): Promise<void> {
    return this.attempt("download", object.key, async () => {
      const Range = offsetBytes === 0 ? undefined : `bytes=${offsetBytes}-`;
      const { Body } = await this.s3.getObject({ ...this.input(object), Range }, this.options);
      const output = createWriteStream(file, { mode: 0o600 });
      await pipeline([Body as Readable, ...(decompress ? [createGunzip()] : []), output]);
    });
  }

  upload(file: string, key: string): Promise<ObjectVersion> {
    return this.attempt("upload", key, async () => {
      const destination = await this.destination(key);
      const content = { ContentLength: statSync(file).size, Body: createReadStream(file) };
      const { VersionId } = await this.s3.putObject({ ...destination, ...content }, this.options);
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
   * Policies can deny uploads that do not ask for encryption. Such a request must also name the bucket's key, or S3
   * uses the key aws/s3. Without permission to read that setting, the request leaves both to the bucket.
   * @see https://docs.aws.amazon.com/AmazonS3/latest/userguide/UsingKMSEncryption.html#require-sse-kms
   */
  private async destination(key: string) {
    const found = await this.s3
      .getBucketEncryption({ Bucket: this.name }, this.options)
      .catch(ignoring("AccessDenied", "ServerSideEncryptionConfigurationNotFoundError"));
    const rule = found?.ServerSideEncryptionConfiguration?.Rules?.[0]?.ApplyServerSideEncryptionByDefault;
    return {
      ...this.input({ key }),
      ServerSideEncryption: rule?.SSEAlgorithm,
      SSEKMSKeyId: rule?.KMSMasterKeyID,
    };
  }

  private async attempt<T>(verb: string, key: string, request: () => Promise<T>): Promise<T> {
    try {
      return await request();
    } catch (error) {
      this.options.abortSignal?.throwIfAborted();
      const { message, code, name } = error as NodeJS.ErrnoException;
      throw new ExternalError(`cannot ${verb} ${this.url(key)}: ${message || (code ?? name)}`, {
        // Errors of the network and the file system have a code.
        ...(code === undefined && {
          remedy: "check your AWS credentials, and their permissions for the bucket",
        }),
        cause: error,
      });
    }
  }
}

function ignoring(...names: readonly string[]): (error: Error) => undefined {
  return (error) => {
    if (!names.includes(error.name)) throw error;
  };
}
