import { ACCOUNT_ID_LENGTH, MAX_BUCKET_NAME_LENGTH, ownBucketName } from "../bucket";
import type { ParsedDefinition } from "../definition";
import { BYTES_PER_GIB, GP3, ROOT_VOLUME_SIZE_BYTES } from "../definition-aws";
import { namedMembers, usesSessionManager } from "../members";
import { formatSize } from "../units";
import { duplicatesAt, mistakeAt, type Rule } from "./rule";

/** Valid in certificates and for all resolvers. https://www.rfc-editor.org/rfc/rfc1123#section-2.1 */
const LABEL = /^[a-z0-9](?:[a-z0-9-]{0,61}[a-z0-9])?$/;

/** Without the trailing dot. https://www.rfc-editor.org/rfc/rfc1035#section-2.3.4 */
const LONGEST_NAME = 253;

/**
 * The longest name among the records for etcd's DNS discovery.
 * https://etcd.io/docs/v3.6/op-guide/clustering/#dns-discovery
 */
const LONGEST_SERVICE = "_etcd-server-ssl._tcp";

/** The region in an ARN. References to new resources do not match. */
const ARN_REGION = /^arn:[^:]+:[^:]+:([^:]+):/;

/**
 * Regions outside the partition `aws`.
 * https://docs.aws.amazon.com/whitepapers/latest/aws-fault-isolation-boundaries/partitions.html
 */
const OTHER_PARTITIONS = /^(cn|us-gov|eusc)-/;

/** Instances, buckets, IAM, KMS keys and DNS names. */
export const awsRules: readonly Rule[] = [
  {
    id: "member-names-as-dns-labels",
    needs: ["aws.dns"],
    *check(definition) {
      if (definition.aws?.dns === undefined) return;
      for (const [index, { name }] of namedMembers(definition).entries())
        if (!LABEL.test(name))
          yield mistakeAt(
            `members.${index}.name`,
            `must be a DNS label if aws.dns is set (lowercase letters, digits and hyphens), got "${name}"`,
            `use e.g. "${likeLabel(name)}", or remove aws.dns`,
          );
    },
  },
  {
    id: "dns-name-length",
    needs: ["members[].name"],
    *check(definition) {
      const domain = definition.aws?.dns?.domain;
      if (domain === undefined) return;
      const names = [LONGEST_SERVICE, ...namedMembers(definition).map(({ name }) => name)];
      const longest = names.reduce((a, b) => (b.length > a.length ? b : a));
      const length = longest.length + 1 + domain.length;
      if (length > LONGEST_NAME)
        yield mistakeAt(
          "aws.dns.domain",
          `is too long: ${longest}.<domain> has ${length} characters, and DNS allows ${LONGEST_NAME}`,
          `use a domain of at most ${LONGEST_NAME - longest.length - 1} characters`,
        );
    },
  },
  {
    id: "bucket-name-length",
    needs: ["name", "aws.region", "aws.bucket.name"],
    *check(definition) {
      const { name } = definition;
      const bucket = defaultBucketName(definition, "0".repeat(ACCOUNT_ID_LENGTH));
      const tooLong = (bucket?.length ?? 0) - MAX_BUCKET_NAME_LENGTH;
      if (bucket !== undefined && tooLong > 0)
        yield mistakeAt(
          "name",
          `is too long for the bucket name ${defaultBucketName(definition, "<account>")} (${bucket.length} characters, S3 allows ${MAX_BUCKET_NAME_LENGTH}), got "${name}"`,
          `use a name of at most ${name.length - tooLong} characters, or set aws.bucket.name`,
        );
    },
  },
  {
    id: "separate-state-bucket",
    needs: ["name", "aws.region", "aws.bucket.name"],
    *check(definition) {
      const { bucket, state } = definition.aws ?? {};
      if (state === undefined) return;
      const remedy =
        "use a separate bucket for the state: the cluster's bucket is destroyed with the cluster";
      const ours = defaultBucketName(definition, `\\d{${ACCOUNT_ID_LENGTH}}`);
      if (bucket?.name === state.bucket)
        yield mistakeAt(
          "aws.bucket.name",
          `must not be the bucket of Terraform's state, got "${state.bucket}"`,
          remedy,
        );
      else if (ours !== undefined && new RegExp(`^${ours}$`).test(state.bucket))
        yield mistakeAt(
          "aws.state.bucket",
          `must not be the cluster's own bucket, got "${state.bucket}"`,
          remedy,
        );
    },
  },
  {
    id: "kms-key-region",
    needs: ["aws.region", "aws.state.region"],
    *check({ aws }) {
      if (aws === undefined) return;
      const keys = [
        { at: "dataVolume", arn: aws.dataVolume?.kmsKeyId, region: aws.region },
        { at: "bucket", arn: aws.bucket?.kmsKeyId, region: aws.region },
        { at: "state", arn: aws.state?.kmsKeyId, region: aws.state?.region ?? aws.region },
      ];
      for (const { at, arn, region } of keys) {
        const keyRegion = arn === undefined ? undefined : ARN_REGION.exec(arn)?.[1];
        if (keyRegion !== undefined && keyRegion !== region)
          yield mistakeAt(
            `aws.${at}.kmsKeyId`,
            `must be a key in ${region}, got one in ${keyRegion}`,
            `use a key in ${region}; for a multi-Region key, use its ARN in that region`,
          );
      }
    },
  },
  {
    id: "topic-region",
    needs: ["aws.region"],
    *check({ aws }) {
      const topicRegion = ARN_REGION.exec(aws?.alarms?.topicArn ?? "")?.[1];
      if (aws !== undefined && topicRegion !== undefined && topicRegion !== aws.region)
        yield mistakeAt(
          "aws.alarms.topicArn",
          `must be a topic in ${aws.region}, got one in ${topicRegion}`,
          `create a topic in ${aws.region}: alarms cannot notify other regions`,
        );
    },
  },
  {
    id: "policy-partition",
    needs: ["aws.region"],
    *check({ aws }) {
      if (aws === undefined) return;
      const other = OTHER_PARTITIONS.exec(aws.region)?.[1];
      const start = `arn:aws${other === undefined ? "" : `-${other}`}:`;
      // The partitions of isolated regions are not listed here.
      if (aws.region.includes("-iso")) return;
      const policies = [
        { place: "aws.permissionsBoundary", arn: aws.permissionsBoundary },
        ...(aws.rolePolicyArns ?? []).map((arn, index) => ({ place: `aws.rolePolicyArns.${index}`, arn })),
      ];
      for (const { place, arn } of policies)
        if (arn?.startsWith("arn:") === true && !arn.startsWith(start))
          yield mistakeAt(
            place,
            `must start with ${start} in ${aws.region}, got "${arn}"`,
            "use a policy of the account that you deploy to",
          );
    },
  },
  {
    id: "unique-policies",
    *check({ aws }) {
      yield* duplicatesAt("aws.rolePolicyArns", aws?.rolePolicyArns, "list each policy once");
    },
  },
  {
    id: "image-or-ami",
    needs: ["aws.image"],
    *check({ aws }) {
      if (aws?.image !== undefined && aws.amiId !== undefined)
        yield mistakeAt(
          "aws.amiId",
          `must not be set together with image ("${aws.image}")`,
          "remove image to use this AMI, or remove amiId to use the latest AMI of the image",
        );
    },
  },
  {
    // https://docs.aws.amazon.com/systems-manager/latest/userguide/ami-preinstalled-agent.html
    id: "session-manager-agent-in-image",
    needs: ["aws.image", "aws.amiId", "aws.network.vpcId"],
    *check({ aws }) {
      if (aws?.image?.startsWith("debian-") === true && aws.amiId === undefined && usesSessionManager(aws))
        yield mistakeAt(
          "aws.sessionManager",
          `must be false with image "${aws.image}", which does not contain the SSM Agent`,
          "set sessionManager: false and deploy with a route to the members, or use an image of Amazon Linux or Ubuntu",
        );
    },
  },
  {
    id: "root-volume-size",
    needs: ["aws.amiId"],
    *check({ aws }) {
      const size = aws?.rootVolume?.size;
      if (size === undefined) return;
      // The size of a custom AMI is unknown here.
      const least = aws?.amiId === undefined ? ROOT_VOLUME_SIZE_BYTES : BYTES_PER_GIB;
      if (size % BYTES_PER_GIB !== 0 || size < least || size > GP3.maxSizeBytes)
        yield mistakeAt(
          "aws.rootVolume.size",
          `must be a whole number of GiB from ${formatSize(least)} to ${formatSize(GP3.maxSizeBytes)}, got ${formatSize(size)}`,
          size < least ? "the AMI needs this much; etcd's data is on the data volume" : undefined,
        );
    },
  },
];

function likeLabel(name: string): string {
  return name
    .toLowerCase()
    .replaceAll(/[^a-z0-9-]/g, "-")
    .replace(/-+$/, "");
}

/** Undefined if the definition sets the bucket's name. */
function defaultBucketName({ name, aws }: ParsedDefinition, account: string): string | undefined {
  return aws === undefined || aws.bucket?.name !== undefined
    ? undefined
    : ownBucketName(name, account, aws.region);
}
