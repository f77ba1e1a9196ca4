/**
 * Schemas for AWS's names. The patterns catch values of the wrong kind, and keep quotes, wildcards and expressions out
 * of Terraform's configuration, scripts and IAM policies. AWS checks the rest.
 */
import * as z from "zod";
import { parseCidr } from "./ipv4";
import { refusal, text, textAcceptedBy } from "./value-types";

/** Matches a CDKTF token: a value that is only known during the deploy. */
export const CDKTF_TOKEN = /^\$\{TfToken\[[^\]]+\]\}$/;

/** Removes CDKTF tokens from a text, leaving the part that is known before the deploy. */
export const withoutTokens = (text: string): string => text.replaceAll(/\$\{TfToken\[[^\]]+\]\}/g, "");

/** Schema for an IPv4 CIDR range. A value with a CDKTF token, e.g. `${eip.publicIp}/32`, is accepted unchecked. */
export const clientCidr = textAcceptedBy(
  (value) => (withoutTokens(value) === value ? parseCidr(value) : { ok: true, value }),
  "an IPv4 range like 10.40.0.0/24",
);

/** Returns a schema that accepts an AWS resource ID such as `vpc-0123456789abcdef0`, or a CDKTF token. */
export function awsId(prefix: string, what: string) {
  // Tokens are allowed because these IDs are not needed to render the EC2 user data during synthesis.
  return textOrReference(
    new RegExp(`^${prefix}-[0-9a-f]{8,17}$`),
    `${what} like "${prefix}-0123456789abcdef0"`,
  );
}

/** Returns a schema for text that matches the pattern or is a CDKTF token. */
export function textOrReference({ source }: RegExp, allowed: string, remedy?: string) {
  return text(new RegExp(`${source}|${CDKTF_TOKEN.source}`), allowed, remedy).meta({ pattern: source });
}

/**
 * Schema for a KMS key's ARN. Aliases are rejected: EBS and S3 report the key's ARN, so Terraform would see a
 * difference and replace resources.
 */
export const kmsKeyArn = textOrReference(
  /^arn:aws[a-z-]*:kms:[a-z0-9-]+:\d{12}:key\/[A-Za-z0-9-]+$/,
  "the ARN of a KMS key",
  "use the key's ARN, not an alias, e.g. arn:aws:kms:eu-central-1:111122223333:key/1234abcd-12ab-34cd-56ef-1234567890ab",
);

/** Schema for an SNS topic's ARN. FIFO topics are rejected, because CloudWatch alarms cannot notify them. */
export const topicArn = textOrReference(
  /^arn:aws[a-z-]*:sns:[a-z0-9-]+:\d{12}:[\w-]+$/,
  "the ARN of a standard SNS topic",
  "use e.g. arn:aws:sns:eu-central-1:111122223333:on-call",
);

/** Schema for the ARN of a managed IAM policy, owned by an account or by AWS. */
export const policyArn = textOrReference(
  /^arn:aws[a-z-]*:iam::(\d{12}|aws):policy\/[\w+=,.@/-]+$/,
  "the ARN of an IAM policy",
  "use e.g. arn:aws:iam::111122223333:policy/team-boundary",
);

/**
 * Schema for the path of an IAM role.
 * https://docs.aws.amazon.com/IAM/latest/UserGuide/reference_identifiers.html#identifiers-friendly-names
 */
export const iamPath = text(
  /^\/([A-Za-z0-9+=,.@_/-]+\/)?$/,
  "a path of letters, digits and +=,.@_-/ that starts and ends with a slash",
  'use e.g. "/platform/"',
);

/** Schema for the name of a new S3 bucket. Dots are rejected, because they break TLS at `https://<bucket>.s3…`. */
export const newBucketName = text(
  /^[a-z0-9][a-z0-9-]{1,61}[a-z0-9]$/,
  "a bucket name of 3 to 63 lowercase letters, digits and hyphens, starting and ending with a letter or digit",
);

/** Schema for the name of an existing S3 bucket, which may contain dots. */
export const existingBucketName = text(
  /^[a-z0-9][a-z0-9.-]{1,61}[a-z0-9]$/,
  "a bucket name of 3 to 63 lowercase letters, digits, hyphens and dots",
);

/** Schema for the object key of Terraform's state, as the S3 backend accepts it. */
export const stateKey = text(
  /^(?!\/)(?!.*\/\/)(?!.*\/$)[A-Za-z0-9!_.*'()/-]{1,900}$/,
  "a key of letters, digits and !_.*'()-, without leading, trailing or double slashes",
  'use e.g. "etcd/demo.tfstate"',
);

/** Characters that all AWS services accept in tags. https://docs.aws.amazon.com/IAM/latest/APIReference/API_Tag.html */
export const ALLOWED_IN_TAGS = /^[\p{L}\p{Z}\p{N}_.:/=+\-@]*$/u;
export const TAG_CHARACTERS_TEXT = "letters, digits, spaces and _ . : / = + - @";

/** Matches the tag keys that cdktf-etcd sets itself, and that users cannot set. It ignores case, as IAM does. */
const RESERVED_TAG = /^(Name|etcd-(cluster|member|cas|replaces))$/i;

const tagKey = text(ALLOWED_IN_TAGS, `a key of ${TAG_CHARACTERS_TEXT}`).refine(
  (key) => !RESERVED_TAG.test(key),
  { error: "is reserved by cdktf-etcd", params: { remedy: "use another key" } },
);

const tagValue = z
  .string("must be text")
  .refine(
    (value) => ALLOWED_IN_TAGS.test(withoutTokens(value)),
    refusal(`must consist of ${TAG_CHARACTERS_TEXT}`),
  );

export const tags = z.record(tagKey, tagValue);
