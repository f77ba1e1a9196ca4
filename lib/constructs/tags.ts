import { createHash } from "node:crypto";
import type { AwsCluster, Member } from "../cluster/cluster";

/** Key of the tag with the cluster's name. */
export const CLUSTER_TAG = "etcd-cluster";
/** Key of the tag with the member's name, for resources of a single member. */
export const MEMBER_TAG = "etcd-member";
/** Key of the EC2 instance tag that holds a hash of the CA certificates at the time of launch. */
export const CAS_TAG = "etcd-cas";
/** Key of the tag on a replacement EC2 instance that holds the ID of the instance it replaced. */
export const REPLACES_TAG = "etcd-replaces";

/** Returns the tags for an AWS resource: the definition's `aws.tags`, plus `etcd-cluster` and `Name`. */
export function tagsFor(cluster: AwsCluster, name: string): Record<string, string> {
  return { ...cluster.aws.tags, [CLUSTER_TAG]: cluster.name, Name: name };
}

/** Returns the tags for an AWS resource that belongs to one member. `Name` is `<cluster>-<member><suffix>`. */
export function memberTags(cluster: AwsCluster, member: Member, suffix = ""): Record<string, string> {
  return { ...tagsFor(cluster, `${cluster.name}-${member.name}${suffix}`), [MEMBER_TAG]: member.name };
}

/**
 * IAM's limit for role names.
 * https://docs.aws.amazon.com/IAM/latest/UserGuide/reference_iam-quotas.html#reference_iam-quotas-entity-length
 */
const MAX_ROLE_NAME_LENGTH = 64;
const DIGEST_LENGTH = 8;

/**
 * Joins `parts` into an IAM role name. If the name is too long for IAM, replaces its end with a hash, so that names
 * stay unique and stable.
 */
export function iamName(...parts: readonly string[]): string {
  const name = parts.join("-");
  if (name.length <= MAX_ROLE_NAME_LENGTH) return name;
  const digest = createHash("sha256").update(name).digest("hex").slice(0, DIGEST_LENGTH);
  return `${name.slice(0, MAX_ROLE_NAME_LENGTH - DIGEST_LENGTH - 1)}-${digest}`;
}
