import {
  DataAwsIamPolicyDocument,
  type DataAwsIamPolicyDocumentStatement,
} from "@cdktf/provider-aws/lib/data-aws-iam-policy-document";
import { IamInstanceProfile } from "@cdktf/provider-aws/lib/iam-instance-profile";
import { IamRole } from "@cdktf/provider-aws/lib/iam-role";
import { IamRolePolicy } from "@cdktf/provider-aws/lib/iam-role-policy";
import { IamRolePolicyAttachment } from "@cdktf/provider-aws/lib/iam-role-policy-attachment";
import { Token, type ITerraformDependable } from "cdktf";
import type { Construct } from "constructs";
import {
  BACKUP_KEYS,
  memberPrefix,
  PROGRAM_PREFIX,
  RELEASE_PREFIX,
  replyKeys,
  RESTORE_KEYS,
  STATUS_PREFIX,
  statusPrefix,
} from "../../cluster/bucket";
import type { AwsCluster, AwsMember } from "../../cluster/cluster";
import type { Account } from "../account";
import { iamName, memberTags } from "../tags";
import type { Storage } from "./bucket";
import type { Network } from "./network";

export interface MemberRoleProps {
  readonly cluster: AwsCluster;
  readonly member: AwsMember;
  readonly network: Network;
  /**
   * IAM policy documents (JSON) that deny access to the cluster's S3 bucket from outside the VPC. A member's role gets
   * the ones listed under the CIDR of its subnet.
   */
  readonly restrictions: ReadonlyMap<string, string[]>;
  readonly storage: Storage;
  /** Trust policy of the role. */
  readonly trust: DataAwsIamPolicyDocument;
}

interface MemberRole {
  readonly role: IamRole;
  readonly instanceProfile: string;
  /** The role's inline policy and policy attachments, for the `dependsOn` of the member's EC2 instance. */
  readonly policies: readonly ITerraformDependable[];
}

/**
 * IAM statement with the minimal permissions for the Session Manager agent, whose actions cannot be limited to
 * resources. It replaces AmazonSSMManagedInstanceCore, which would allow reading all SSM parameters of the account.
 * @see https://docs.aws.amazon.com/systems-manager/latest/userguide/getting-started-create-iam-instance-profile.html
 * @see
 * https://docs.aws.amazon.com/service-authorization/latest/reference/list_amazonsessionmanagermessagegatewayservice.html
 */
const SESSION_MANAGER_STATEMENT: DataAwsIamPolicyDocumentStatement = {
  sid: "SessionManager",
  actions: [
    "ssm:UpdateInstanceInformation",
    "ssmmessages:CreateControlChannel",
    "ssmmessages:CreateDataChannel",
    "ssmmessages:OpenControlChannel",
    "ssmmessages:OpenDataChannel",
  ],
  resources: ["*"],
};

/** Adds a trust policy document that allows only EC2 instances to assume a role. */
export function addEc2TrustPolicy(scope: Construct, id: string, account: Account): DataAwsIamPolicyDocument {
  return new DataAwsIamPolicyDocument(scope, id, {
    statement: [
      {
        principals: [{ type: "Service", identifiers: [`ec2.${account.principalSuffix}`] }],
        actions: ["sts:AssumeRole"],
      },
    ],
  });
}

/** Adds the IAM role and instance profile of a member, with least-privilege access to the cluster's S3 bucket. */
export function addMemberRole(
  scope: Construct,
  { cluster, member, network, restrictions, storage, trust }: MemberRoleProps,
): MemberRole {
  const tags = memberTags(cluster, member);
  // Roles are global, so the region prevents conflicts between clusters with the same name.
  const name = iamName("etcd", cluster.name, member.name, cluster.aws.region);
  const { permissionsBoundary, rolePath } = cluster.aws;

  const role = new IamRole(scope, "role", {
    name,
    path: rolePath,
    tags,
    // Terraform would replace the role, and the running member would lose its credentials.
    lifecycle: { ignoreChanges: ["path"] },
    description: `etcd member ${member.name} of ${cluster.name}`,
    assumeRolePolicy: trust.json,
    ...(permissionsBoundary === undefined ? {} : { permissionsBoundary }),
  });

  const sourcePolicyDocuments = restrictions.get(member.subnet.cidr);
  // AWS deletes the policy with the role, and removes the role from the profile. Terraform would only notice during the
  // next deploy.
  const replaceTriggeredBy = [`${role.terraformResourceType}.${role.friendlyUniqueId}.arn`];
  const policy = new IamRolePolicy(scope, "role_policy", {
    name: "etcd-member",
    role: role.name,
    policy: new DataAwsIamPolicyDocument(scope, "access", {
      ...(sourcePolicyDocuments === undefined ? {} : { sourcePolicyDocuments }),
      statement: [
        ...bucketStatements(member, storage),
        ...(cluster.aws.sessionManager ? [SESSION_MANAGER_STATEMENT] : []),
      ],
    }).json,
    lifecycle: { replaceTriggeredBy },
    // Without the VPC endpoint, the restriction would block the member.
    dependsOn: network.subnet(member.subnet).routes,
  });

  const profile = new IamInstanceProfile(scope, "profile", {
    name,
    path: rolePath,
    role: role.name,
    tags,
    lifecycle: { ignoreChanges: ["path"], replaceTriggeredBy },
  });

  const attachments = cluster.aws.rolePolicyArns.map(
    (policyArn, index) =>
      new IamRolePolicyAttachment(scope, `policy_${idOf(policyArn, index)}`, {
        role: role.name,
        policyArn,
        lifecycle: { replaceTriggeredBy },
      }),
  );
  return { role, instanceProfile: profile.name, policies: [policy, ...attachments] };
}

/** Returns the construct ID suffix for a policy attachment: the sanitized ARN, or `index` if the ARN is a token. */
function idOf(policyArn: string, index: number): string {
  // The ARN is preferred: with an index, reordering the list could make Terraform detach a policy that it has just
  // attached.
  return Token.isUnresolved(policyArn)
    ? `${index}`
    : policyArn.replace(/^arn:[^:]+:iam::/, "").replaceAll(/[^A-Za-z0-9-]/g, "_");
}

function bucketStatements(member: AwsMember, storage: Storage): DataAwsIamPolicyDocumentStatement[] {
  const { bucketArn, kmsKeyArn } = storage;
  const object = (key: string) => `${bucketArn}/${key}`;

  const ownFiles = object(`${memberPrefix(member)}*`);
  const status = object(`${statusPrefix(member)}*`);
  const sharedKeys = [`${PROGRAM_PREFIX}*`, `${RELEASE_PREFIX}*`, RESTORE_KEYS.request, RESTORE_KEYS.backup];
  const readable = [ownFiles, ...sharedKeys.map(object), status];

  // Members can neither read nor delete backups. The lifecycle rules decide how long an overwritten one stays.
  const written = [
    status,
    ...[BACKUP_KEYS.hourly, `${BACKUP_KEYS.daily}*`, `${replyKeys(member).all}*`].map(object),
  ];
  const listed = [`${STATUS_PREFIX}*`, `${BACKUP_KEYS.daily}*`, RESTORE_KEYS.request];

  return [
    { sid: "ReadOwnFiles", actions: ["s3:GetObject"], resources: readable },
    { sid: "WriteOwnStatusAndBackups", actions: ["s3:PutObject"], resources: written },
    // Uploads name the bucket's key.
    { sid: "ReadKeyArn", actions: ["s3:GetEncryptionConfiguration"], resources: [bucketArn] },
    {
      // The names of the other members' records show a new member that the cluster already exists.
      sid: "ListStatus",
      actions: ["s3:ListBucket"],
      resources: [bucketArn],
      condition: [{ test: "StringLike", variable: "s3:prefix", values: listed }],
    },
    decryptStatement(storage, readable),
    {
      sid: "Encrypt",
      actions: ["kms:GenerateDataKey"],
      resources: [kmsKeyArn],
      condition: kmsConditions(storage, written),
    },
  ];
}

/** Returns an IAM statement that allows `kms:Decrypt` with the bucket's key, only through S3 and for these objects. */
export function decryptStatement(
  storage: Storage,
  objectArns: readonly string[],
): DataAwsIamPolicyDocumentStatement {
  return {
    sid: "Decrypt",
    actions: ["kms:Decrypt"],
    resources: [storage.kmsKeyArn],
    condition: kmsConditions(storage, objectArns),
  };
}

/** Returns IAM conditions that limit a KMS permission to requests that S3 makes for the given objects. */
function kmsConditions({ serviceNames }: Storage, objectArns: readonly string[]) {
  return [
    { test: "StringEquals", variable: "kms:ViaService", values: [...serviceNames] },
    // S3 sends the object's ARN to KMS as the encryption context.
    { test: "StringLike", variable: "kms:EncryptionContext:aws:s3:arn", values: [...objectArns] },
  ];
}
