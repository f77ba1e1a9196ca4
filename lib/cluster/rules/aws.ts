import { ACCOUNT_ID_LENGTH, defaultBucketName } from "../bucket";
import { ROOT_VOLUME_SIZE_BYTES } from "../definition-aws";
import { namedMembers, usesSessionManager } from "../members";
import { formatSize } from "../units";
import { duplicatesAt, issueAt, type Rule } from "./rule";

/**
 * Matches a DNS label that is valid in certificates and for all resolvers.
 * https://www.rfc-editor.org/rfc/rfc1123#section-2.1
 */
const LABEL = /^[a-z0-9](?:[a-z0-9-]{0,61}[a-z0-9])?$/;

/** https://docs.aws.amazon.com/AmazonS3/latest/userguide/bucketnamingrules.html */
const MAX_BUCKET_NAME = 63;

/** Validation rules for the definition's EC2 instances, S3 buckets, IAM policies and DNS names. */
export const awsRules: readonly Rule[] = [
  function* memberNamesAsDnsLabels(definition) {
    if (definition.aws?.dns === undefined) return;
    for (const [index, { name }] of namedMembers(definition).entries()) {
      if (!LABEL.test(name)) {
        yield issueAt(
          `members.${index}.name`,
          `must be a DNS label if aws.dns is set (lowercase letters, digits and hyphens), got "${name}"`,
          `use e.g. "${toDnsLabel(name)}", or remove aws.dns`,
        );
      }
    }
  },
  // Terraform would only refuse the name in the middle of a deploy, because it contains the account.
  function* bucketNameLength({ name, aws }) {
    if (aws === undefined || aws.bucket.name !== undefined) return;
    const excess =
      defaultBucketName(name, "0".repeat(ACCOUNT_ID_LENGTH), aws.region).length - MAX_BUCKET_NAME;
    if (excess > 0) {
      yield issueAt(
        "name",
        `must have at most ${name.length - excess} characters to fit in the name of a bucket in ${aws.region}`,
        "shorten it, or set aws.bucket.name",
      );
    }
  },
  function* separateStateBucket({ name, aws }) {
    if (aws?.state === undefined) return;
    const { bucket, state, region } = aws;
    const remedy = "use a separate bucket for the state: the cluster's bucket is destroyed with the cluster";
    const ours = defaultBucketName(name, `\\d{${ACCOUNT_ID_LENGTH}}`, region);
    if (bucket.name === state.bucket) {
      yield issueAt(
        "aws.bucket.name",
        `must not be the bucket of Terraform's state, got "${state.bucket}"`,
        remedy,
      );
    } else if (bucket.name === undefined && new RegExp(`^${ours}$`).test(state.bucket)) {
      yield issueAt(
        "aws.state.bucket",
        `must not be the cluster's own bucket, got "${state.bucket}"`,
        remedy,
      );
    }
  },
  function* uniquePolicies({ aws }) {
    yield* duplicatesAt("aws.rolePolicyArns", aws?.rolePolicyArns, "list each policy once");
  },
  function* imageOrAmi({ aws }) {
    if (aws?.image !== undefined && aws.amiId !== undefined) {
      yield issueAt(
        "aws.amiId",
        `must not be set together with image ("${aws.image}")`,
        "remove image to use this AMI, or remove amiId to use the latest AMI of the image",
      );
    }
  },
  // https://docs.aws.amazon.com/systems-manager/latest/userguide/ami-preinstalled-agent.html
  function* sessionManagerAgentInImage({ aws }) {
    if (aws?.image?.startsWith("debian-") === true && aws.amiId === undefined && usesSessionManager(aws)) {
      yield issueAt(
        "aws.sessionManager",
        `must be false with image "${aws.image}", which does not contain the SSM Agent`,
        "set sessionManager: false and deploy with a route to the members, or use an image of Amazon Linux or Ubuntu",
      );
    }
  },
  // EC2 would only refuse the new instance, after the old one is gone.
  function* rootVolumeHoldsImage({ aws }) {
    // The size of a custom AMI is unknown here.
    if (aws !== undefined && aws.amiId === undefined && aws.rootVolume.size < ROOT_VOLUME_SIZE_BYTES) {
      yield issueAt(
        "aws.rootVolume.size",
        `must be at least ${formatSize(ROOT_VOLUME_SIZE_BYTES)}, got ${formatSize(aws.rootVolume.size)}`,
        "the AMI needs this much; etcd's data is on the data volume",
      );
    }
  },
];

function toDnsLabel(name: string): string {
  return name
    .toLowerCase()
    .replaceAll(/[^a-z0-9-]/g, "-")
    .replace(/-+$/, "");
}
