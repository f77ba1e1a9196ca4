import { DataAwsIamPolicyDocument } from "@cdktf/provider-aws/lib/data-aws-iam-policy-document";
import { KmsAlias } from "@cdktf/provider-aws/lib/kms-alias";
import { KmsKey } from "@cdktf/provider-aws/lib/kms-key";
import { S3Bucket } from "@cdktf/provider-aws/lib/s3-bucket";
import { S3BucketLifecycleConfiguration } from "@cdktf/provider-aws/lib/s3-bucket-lifecycle-configuration";
import { S3BucketOwnershipControls } from "@cdktf/provider-aws/lib/s3-bucket-ownership-controls";
import { S3BucketPolicy } from "@cdktf/provider-aws/lib/s3-bucket-policy";
import { S3BucketPublicAccessBlock } from "@cdktf/provider-aws/lib/s3-bucket-public-access-block";
import { S3BucketServerSideEncryptionConfigurationA } from "@cdktf/provider-aws/lib/s3-bucket-server-side-encryption-configuration";
import { S3BucketVersioningA } from "@cdktf/provider-aws/lib/s3-bucket-versioning";
import { S3Object, type S3ObjectConfig } from "@cdktf/provider-aws/lib/s3-object";
import { TerraformLocal, type ITerraformDependable } from "cdktf";
import { Construct } from "constructs";
import { BACKUP_KEYS, bucketName, KEPT_BACKUPS, KEY_FOLDERS, RESTORE_KEYS } from "../../cluster/bucket";
import type { AwsCluster } from "../../cluster/cluster";
import type { Account } from "../account";
import { keepUntagged } from "../aspect-tags";
import { tagsFor } from "../tags";

/** Returns an S3 lifecycle rule that deletes noncurrent object versions under `prefix` after one day. */
const rule = (id: string, prefix: string) => ({
  id,
  status: "Enabled",
  filter: [{ prefix }],
  noncurrentVersionExpiration: [{ noncurrentDays: 1 }],
});

/**
 * S3 lifecycle rules that delete old backups, replaced private keys and incomplete uploads.
 * @see https://docs.aws.amazon.com/AmazonS3/latest/userguide/intro-lifecycle-rules.html
 */
const LIFECYCLE_RULES = [
  ...Object.entries(KEY_FOLDERS).map(([name, prefix]) => rule(`replaced-keys-of-${name}`, prefix)),
  {
    ...rule("hourly-backups", BACKUP_KEYS.hourly),
    noncurrentVersionExpiration: [{ noncurrentDays: 1, newerNoncurrentVersions: KEPT_BACKUPS.hourly - 1 }],
  },
  {
    ...rule("daily-backups", BACKUP_KEYS.daily),
    expiration: [{ days: KEPT_BACKUPS.days }],
    // A member can overwrite a backup right after its upload, which must not shorten its life. S3 treats expired
    // backups like overwritten ones, so they are stored for this long too, but are no longer listed.
    noncurrentVersionExpiration: [{ noncurrentDays: KEPT_BACKUPS.days }],
  },
  rule("deleted-manual-backups", BACKUP_KEYS.manual),
  rule("finished-restores", RESTORE_KEYS.all),
  // AWS charges for the parts of an interrupted upload until it is aborted.
  {
    id: "interrupted-uploads",
    status: "Enabled",
    filter: [{}],
    abortIncompleteMultipartUpload: [{ daysAfterInitiation: 1 }],
  },
];

/** The cluster's bucket. It is private, versioned and encrypted with a KMS key. */
export class Storage extends Construct {
  readonly bucketName: string;
  readonly bucketArn: string;
  readonly kmsKeyArn: string;
  /** Names of S3 for the IAM condition key `kms:ViaService`, e.g. `s3.eu-central-1.amazonaws.com`. */
  readonly serviceNames: readonly string[];
  /** The bucket policy. Objects depend on it, so that they are uploaded only after the bucket is secured. */
  readonly policy: ITerraformDependable;

  constructor(scope: Construct, id: string, cluster: AwsCluster, account: Account) {
    super(scope, id);
    const { preventDestroy, region } = cluster.aws;
    // AWS does not document which of the two domains the European Sovereign Cloud uses here. Elsewhere, they are the
    // same.
    const suffixes = new Set([account.dnsSuffix, account.principalSuffix]);
    this.serviceNames = [...suffixes].map((suffix) => `s3.${region}.${suffix}`);

    const key = new TerraformLocal(this, "key_arn", addBucketKey(this, cluster));
    const bucket = new S3Bucket(this, "bucket", {
      bucket: bucketName(cluster, account.id),
      forceDestroy: !preventDestroy,
      tags: tagsFor(cluster, `${cluster.name}-bucket`),
      // If the bucket was renamed, Terraform would delete the certificates before AWS rejects the deletion because of
      // the backups.
      lifecycle: { preventDestroy },
      // If a destroy fails at the bucket, its backups still need the key, even one from the user's own stack.
      dependsOn: [key],
    });

    this.bucketName = bucket.bucket;
    // Policy documents use local values, because a plan shows them as unknown if a resource that they refer to changes,
    // even for a tag. https://developer.hashicorp.com/terraform/language/data-sources#dependencies
    this.bucketArn = new TerraformLocal(this, "bucket_arn", bucket.arn).asString;
    this.kmsKeyArn = key.asString;

    const of = { bucket: this.bucketName };
    const versioning = new S3BucketVersioningA(this, "versioning", {
      ...of,
      versioningConfiguration: { status: "Enabled" },
    });
    new S3BucketLifecycleConfiguration(this, "lifecycle", {
      ...of,
      rule: LIFECYCLE_RULES,
      // A bucket has only one list of rules, to which users can add their own.
      lifecycle: { ignoreChanges: ["rule"] },
      // Without versioning, there would be no noncurrent versions.
      dependsOn: [versioning],
    });

    const encryption = new S3BucketServerSideEncryptionConfigurationA(this, "encryption", {
      ...of,
      rule: [
        {
          applyServerSideEncryptionByDefault: {
            sseAlgorithm: "aws:kms",
            kmsMasterKeyId: this.kmsKeyArn,
          },
          // With a bucket key, KMS could not restrict access to the objects of one member.
          // https://docs.aws.amazon.com/AmazonS3/latest/userguide/bucket-key.html#bucket-key-changes
          bucketKeyEnabled: false,
        },
      ],
    });

    const ownership = new S3BucketOwnershipControls(this, "ownership", {
      ...of,
      rule: { objectOwnership: "BucketOwnerEnforced" },
    });
    const publicAccess = new S3BucketPublicAccessBlock(this, "public_access", {
      ...of,
      blockPublicAcls: true,
      blockPublicPolicy: true,
      ignorePublicAcls: true,
      restrictPublicBuckets: true,
    });

    this.policy = new S3BucketPolicy(this, "policy", {
      ...of,
      policy: this.addTlsOnlyPolicy().json,
      dependsOn: [versioning, encryption, ownership, publicAccess],
    });
  }

  /**
   * Adds a policy document that denies requests without TLS.
   * https://docs.aws.amazon.com/AmazonS3/latest/userguide/security-best-practices.html (encryption in transit)
   */
  private addTlsOnlyPolicy(): DataAwsIamPolicyDocument {
    return new DataAwsIamPolicyDocument(this, "tls_only", {
      statement: [
        {
          sid: "NothingWithoutTls",
          effect: "Deny",
          principals: [{ type: "*", identifiers: ["*"] }],
          actions: ["s3:*"],
          resources: [this.bucketArn, `${this.bucketArn}/*`],
          condition: [{ test: "Bool", variable: "aws:SecureTransport", values: ["false"] }],
        },
      ],
    });
  }
}

/** How long a deleted KMS key can be restored. This is the maximum that AWS allows. */
const DELETION_WINDOW_DAYS = 30;

/** Adds a KMS key for the bucket, unless the definition names one. Returns the ARN of the key to use. */
function addBucketKey(scope: Construct, cluster: AwsCluster): string {
  const { kmsKeyId } = cluster.aws.bucket;
  if (kmsKeyId !== undefined) return kmsKeyId;
  const name = `etcd-${cluster.name}`;
  // The key gets AWS's default policy, with which IAM policies decide who can use it. To set a policy, the deploy would
  // need kms:PutKeyPolicy. https://docs.aws.amazon.com/kms/latest/developerguide/key-policy-default.html
  const key = new KmsKey(scope, "key", {
    description: `bucket of the etcd cluster ${cluster.name}`,
    enableKeyRotation: true,
    deletionWindowInDays: DELETION_WINDOW_DAYS,
    tags: tagsFor(cluster, `${cluster.name}-bucket`),
    // This has no effect if the definition gets its own key, which removes this resource: see fixed-settings.ts.
    lifecycle: { preventDestroy: cluster.aws.preventDestroy },
  });
  new KmsAlias(scope, "key_alias", { name: `alias/${name}`, targetKeyId: key.keyId });
  return key.arn;
}

/** The content of an S3 object: a file that Terraform reads, or text that is not secret. */
type Body =
  | {
      /** Path of the file to upload, relative to the synthesized stack's folder. */
      readonly source: string;
      /**
       * Hash of the local file. Terraform uploads the file to S3 again when the hash changes.
       * @default - changes to the file's content are not detected
       */
      readonly sourceHash?: string;
    }
  | { readonly content: string };

type Options = Pick<S3ObjectConfig, "key" | "dependsOn" | "forEach" | "lifecycle">;

/** Adds an object to the cluster's bucket. For files, Terraform's state only contains the path and hash. */
export function addBucketObject(
  scope: Construct,
  id: string,
  storage: Storage,
  { dependsOn = [], ...object }: Body & Options,
): S3Object {
  const resource = new S3Object(scope, id, {
    bucket: storage.bucketName,
    ...object,
    serverSideEncryption: "aws:kms",
    kmsKeyId: storage.kmsKeyArn,
    // Objects support only ten tags, so they get none: not from the definition, the provider or an aspect.
    // https://docs.aws.amazon.com/AmazonS3/latest/userguide/object-tagging.html
    overrideProvider: { defaultTags: { tags: {} } },
    dependsOn: [storage.policy, ...dependsOn],
  });
  keepUntagged(resource);
  return resource;
}
