import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { ACCOUNT_ID, DEPLOYER, type Emulator } from "./emulator";

interface Policy {
  readonly Version: string;
  readonly Statement: readonly { readonly Sid: string; readonly Action: readonly string[] }[];
}

/** docs/NAME-policy.json, for a cluster with this name. */
export async function shippedPolicy(
  name: "boundary" | "deploy" | "plan" | "roles",
  clusterName = "demo",
): Promise<Policy> {
  const text = await readFile(join(__dirname, `../../../docs/${name}-policy.json`), "utf8");
  return JSON.parse(text.replaceAll("demo", clusterName)) as Policy;
}

/** Both policies of the user who deploys, as one. @param without statements to remove */
export async function deployPolicy(clusterName = "demo", without: readonly string[] = []): Promise<Policy> {
  const [deploy, roles] = [
    await shippedPolicy("deploy", clusterName),
    await shippedPolicy("roles", clusterName),
  ];
  return {
    ...deploy,
    Statement: [...deploy.Statement, ...roles.Statement].filter(({ Sid }) => !without.includes(Sid)),
  };
}

/** The statement `State` of docs/aws-permissions.md, for this cluster and bucket. */
export async function stateStatement(clusterName: string, bucket: string): Promise<object> {
  const page = await readFile(join(__dirname, "../../../docs/aws-permissions.md"), "utf8");
  const [, text = ""] = /```json\n(\{\s+"Sid": "State"[^`]*)```/.exec(page) ?? [];
  return JSON.parse(
    text.replaceAll("locks", clusterName).replaceAll("my-terraform-states", bucket),
  ) as object;
}

/** The value of `aws.permissionsBoundary` that the deploy policy requires. */
export const boundaryArn = (clusterName = "demo"): string =>
  `arn:aws:iam::${ACCOUNT_ID}:policy/etcd-${clusterName}-boundary`;

export async function createBoundary(emulator: Emulator, clusterName = "demo"): Promise<void> {
  await emulator.response("iam", "create_policy", {
    PolicyName: `etcd-${clusterName}-boundary`,
    PolicyDocument: JSON.stringify(await shippedPolicy("boundary", clusterName)),
  });
}

/**
 * From now on, the emulator refuses the requests of a project's commands that the policy does not allow. The definition
 * needs {@link boundaryArn}. The test's own requests remain those of an administrator.
 *
 * @param policy @default - the shipped one
 */
export async function enforceDeployPolicy(
  emulator: Emulator,
  clusterName = "demo",
  policy?: object,
): Promise<void> {
  await createBoundary(emulator, clusterName);
  const UserName = DEPLOYER.accessKeyId;
  const PolicyDocument = JSON.stringify(policy ?? (await deployPolicy(clusterName)));
  await emulator.response("iam", "create_user", { UserName });
  await emulator.response("iam", "put_user_policy", { UserName, PolicyName: "deploy", PolicyDocument });
}

/** Refuses an action of a project's commands until `use` has settled, in an account without a deploy policy. */
export async function whileDenied<T>(
  emulator: Emulator,
  denied: { readonly Action: string; readonly Resource?: string },
  use: () => Promise<T>,
): Promise<T> {
  const [UserName, PolicyName] = [DEPLOYER.accessKeyId, "denied"];
  const Statement = [
    { Effect: "Allow", Action: "*", Resource: "*" },
    { Effect: "Deny", Resource: "*", ...denied },
  ];
  const PolicyDocument = JSON.stringify({ Version: "2012-10-17", Statement });
  await emulator.response("iam", "create_user", { UserName });
  await emulator.response("iam", "put_user_policy", { UserName, PolicyName, PolicyDocument });
  try {
    return await use();
  } finally {
    await emulator.response("iam", "delete_user_policy", { UserName, PolicyName });
    await emulator.response("iam", "delete_user", { UserName });
  }
}

/** Statements for features that the deploys in the tests do not use, or that the emulator does not have. */
export const UNTESTED_STATEMENTS: readonly string[] = [
  "Internet",
  // The AWS CLI starts sessions, not Terraform.
  "StartSessions",
  "ForwardPorts",
  "OwnSessions",
  // https://docs.aws.amazon.com/ebs/latest/userguide/ebs-encryption-requirements.html#ebs-encryption-permissions
  "EncryptVolumes",
];

/** Other actions that the tests do not need, but deploys can. */
export const UNTESTED_ACTIONS: readonly string[] = [
  // Further policies for the members' roles.
  "iam:AttachRolePolicy",
  "iam:DetachRolePolicy",
  // After tags were removed from the definition.
  "iam:UntagRole",
  "kms:UntagResource",
  "s3:UntagResource",
  // After subnets or route tables were added to the definition.
  "ec2:ModifyVpcEndpoint",
  // After the port or the description of a rule has changed.
  "ec2:ModifySecurityGroupRules",
];
