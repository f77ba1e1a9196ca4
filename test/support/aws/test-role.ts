import type { Emulator } from "./emulator";

/** A policy in IAM's format. */
type Statement = Readonly<Record<string, unknown>>;

const EC2: Statement = { Service: "ec2.amazonaws.com" };

/**
 * Creates a role, and an instance profile with the same name.
 *
 * @param trusted principal that can assume the role
 */
export async function makeRole(
  emulator: Emulator,
  name: string,
  statements: readonly Statement[],
  trusted: Statement = EC2,
): Promise<void> {
  const document = (...Statement: readonly Statement[]): string =>
    JSON.stringify({ Version: "2012-10-17", Statement });
  const trust = { Effect: "Allow", Principal: trusted, Action: "sts:AssumeRole" };
  await emulator.response("iam", "create_role", {
    RoleName: name,
    AssumeRolePolicyDocument: document(trust),
  });
  if (statements.length > 0)
    await emulator.response("iam", "put_role_policy", {
      RoleName: name,
      PolicyName: "test",
      PolicyDocument: document(...statements),
    });
  await emulator.response("iam", "create_instance_profile", { InstanceProfileName: name });
  await emulator.response("iam", "add_role_to_instance_profile", {
    InstanceProfileName: name,
    RoleName: name,
  });
}
