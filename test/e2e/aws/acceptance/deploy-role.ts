import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { packageRoot } from "../../../../lib/common/package-root";
import { pollUntil } from "../../../../lib/common/poll";
import { awsJson, type Commands } from "./commands";

/** A session lasts an hour, which leaves each command at least 50 minutes. */
const RENEW_AFTER_MS = 10 * 60_000;

export const policyArn = (account: string, cluster: string, kind: string): string =>
  `arn:aws:iam::${account}:policy/etcd-${cluster}-${kind}`;

/** A role with only the deploy policy. The run creates it, because the policy contains the cluster's random name. */
export class DeployRole {
  /** Commands that delete what this object has created, the latest first. */
  private readonly deletions: string[] = [];
  private session: { readonly env: NodeJS.ProcessEnv; readonly sinceMs: number } | undefined;
  /** It must not match the names of the members' roles, which the policy allows to change. */
  private readonly name: string;

  constructor(private readonly owner: Commands) {
    this.name = `deploy-${owner.place.cluster.name}`;
  }

  /** Follows "Permissions" in docs/aws-permissions.md. */
  async create(signal: AbortSignal): Promise<void> {
    const { owner, deletions } = this;
    const { account, cluster } = owner.place;
    const role = `--role-name ${this.name}`;
    const Statement = [
      { Effect: "Allow", Action: "sts:AssumeRole", Principal: { AWS: `arn:aws:iam::${account}:root` } },
    ];
    const trust = JSON.stringify({ Version: "2012-10-17", Statement });
    await owner.aws(`iam create-role ${role} --assume-role-policy-document`, trust);
    deletions.unshift(`iam delete-role ${role}`);
    for (const kind of ["boundary", "roles", "deploy"]) {
      const text = await readFile(join(packageRoot(), "docs", `${kind}-policy.json`), "utf8");
      const policy = `--policy-arn ${policyArn(account, cluster.name, kind)}`;
      const create = `iam create-policy --policy-name etcd-${cluster.name}-${kind} --policy-document`;
      await owner.aws(create, text.replaceAll("demo", cluster.name));
      deletions.unshift(`iam delete-policy ${policy}`);
      if (kind === "boundary") continue;
      await owner.aws(`iam attach-role-policy ${role} ${policy}`);
      deletions.unshift(`iam detach-role-policy ${role} ${policy}`);
    }
    // IAM is eventually consistent. After the timeout, one more request reports the error.
    const request = async () =>
      awsJson(cluster.aws.region, ["ec2", "describe-vpcs"], await this.environment());
    const works = (): Promise<boolean> => request().then(Boolean, () => false);
    if (!(await pollUntil(works, { timeoutMs: 120_000, intervalMs: 5000, signal }))) await request();
  }

  readonly environment = async (): Promise<NodeJS.ProcessEnv> => {
    const { owner, session } = this;
    if (session !== undefined && Date.now() - session.sinceMs < RENEW_AFTER_MS) return session.env;
    const arn = `arn:aws:iam::${owner.place.account}:role/${this.name}`;
    const assume = `sts assume-role --role-arn ${arn} --role-session-name deployer --query Credentials`;
    const { AccessKeyId, SecretAccessKey, SessionToken } = await owner.aws<Record<string, string>>(assume);
    const { AWS_PROFILE: _profile, AWS_SECURITY_TOKEN: _token, ...others } = await owner.environment();
    const env = {
      ...others,
      AWS_ACCESS_KEY_ID: AccessKeyId,
      AWS_SECRET_ACCESS_KEY: SecretAccessKey,
      AWS_SESSION_TOKEN: SessionToken,
    };
    this.session = { env, sinceMs: Date.now() };
    return env;
  };

  /** @returns the commands that have failed, e.g. because a member's role still has the boundary */
  async remove(): Promise<string[]> {
    const failed: string[] = [];
    for (const line of this.deletions) await this.owner.aws(line).catch(() => failed.push(`aws ${line}`));
    return failed;
  }
}
