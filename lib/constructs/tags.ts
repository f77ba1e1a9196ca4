import { createHash } from "node:crypto";
import type { AwsCluster, Member } from "../cluster/cluster";

/** Key of the tag with the cluster's name. */
export const CLUSTER_TAG = "etcd-cluster";
/** Key of the tag with the member's name, for resources of a single member. */
export const MEMBER_TAG = "etcd-member";
/** Key of the tag with a digest of the CA files with which an instance was created. */
export const CAS_TAG = "etcd-cas";
/** Key of the tag with the ID of the member's previous instance. */
export const REPLACES_TAG = "etcd-replaces";

/** Returns the tags for a resource: those in the definition, the cluster's tag and `Name`. */
export function tagsFor(cluster: AwsCluster, name: string): Record<string, string> {
  return { ...cluster.aws.tags, [CLUSTER_TAG]: cluster.name, Name: name };
}

/** Tags for a resource of a single member. `Name` is `CLUSTER-MEMBER`, followed by the suffix. */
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
 * Joins the parts of a role's name. If it is too long, replaces the end with a hash, so that names stay unique and
 * stable.
 */
export function iamName(...parts: readonly string[]): string {
  const name = parts.join("-");
  if (name.length <= MAX_ROLE_NAME_LENGTH) return name;
  const digest = createHash("sha256").update(name).digest("hex").slice(0, DIGEST_LENGTH);
  return `${name.slice(0, MAX_ROLE_NAME_LENGTH - DIGEST_LENGTH - 1)}-${digest}`;
}
