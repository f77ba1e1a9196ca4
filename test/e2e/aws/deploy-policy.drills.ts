/** Follows docs/aws-permissions.md, from the policies to `down`. No instance boots. Needs the AWS CLI. */
import { readFileSync } from "node:fs";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { parse } from "yaml";
import { quoteForShell } from "../../../lib/common/messages";
import { AwsProject } from "../../support/aws/aws-project";
import { existingResources } from "../../support/aws/aws-state";
import { shippedPolicy } from "../../support/aws/deploy-policy";
import { ACCOUNT_ID, DEPLOYER } from "../../support/aws/emulator";
import { OLDEST_PROVIDER_VERSION, PROVIDER_VERSION } from "../../support/aws-provider";
import { stopAfterFailure } from "../../support/stop-after-failure";
import { LONG_MS } from "../../support/timeouts";

const REGION = "eu-central-1";

const [, SECTION = ""] = readFileSync("docs/aws-permissions.md", "utf8")
  .replaceAll("111122223333", ACCOUNT_ID)
  .split("## Permissions");
const [COMMANDS = "", KEYS = ""] = SECTION.match(/(?<=```(?:sh|yaml)\n)[^`]+/g) ?? [];

const definition = (aws: object = {}): string =>
  JSON.stringify({
    name: "locks",
    target: "aws",
    members: 1,
    // No machine boots, so `up` could not enable authentication.
    auth: "keep",
    postDeployCheck: false,
    etcd: { source: "download" },
    aws: {
      region: REGION,
      preventDestroy: false,
      sessionManager: true,
      network: { internet: "nat" },
      ...aws,
    },
  });

describe.each([
  [PROVIDER_VERSION, ["DisassociateAddress"]],
  [OLDEST_PROVIDER_VERSION, ["DetachNetworkInterface", "DisassociateAddress"]],
])("deploy policy with provider %s", { timeout: LONG_MS }, (version, refused) => {
  stopAfterFailure();
  let project: AwsProject;
  beforeAll(async () => {
    project = await AwsProject.create({ definition: definition(), region: REGION });
    await project.terraform.offerProvider(version);
    const { emulator } = project;
    const created = await project.shell(`set -e; cd ${quoteForShell(process.cwd())}\n${COMMANDS}`, {
      ...emulator.env(),
      AWS_DEFAULT_REGION: REGION,
    });
    expect(created.code, created.output).toBe(0);
    const UserName = DEPLOYER.accessKeyId;
    await emulator.response("iam", "create_user", { UserName });
    for (const PolicyArn of created.stdout.split("\n").slice(0, 2))
      await emulator.response("iam", "attach_user_policy", { UserName, PolicyArn });
  }, LONG_MS);
  afterAll(() => project?.dispose(), LONG_MS);

  test("up: fails without the boundary, and succeeds with the key that it names", async () => {
    const failed = await project.deploy();
    expect(failed.code, failed.output).toBe(4);
    expect(failed.output).toMatch(/iam:CreateRole[^]*set aws\.permissionsBoundary/);
    await project.write("cluster.yaml", definition((parse(KEYS) as { aws: object }).aws));
    const { code, output } = await project.deploy();
    expect(code, output).toBe(0);
  });

  // The lab has no agent of Session Manager, whose requests would show a missing action.
  test("boundary: has exactly the actions of a member's role", async () => {
    const names = { RoleName: `etcd-locks-etcd-0-${REGION}`, PolicyName: "etcd-member" };
    const { PolicyDocument } = await project.emulator.response("iam", "get_role_policy", names);
    const { Statement } = PolicyDocument as { Statement: { Effect: string; Action: string | string[] }[] };
    const allowed = Statement.flatMap(({ Effect, Action }) => (Effect === "Allow" ? Action : []));
    const boundary = await shippedPolicy("boundary");
    expect(new Set(boundary.Statement.flatMap(({ Action }) => Action))).toEqual(new Set(allowed));
  });

  test("down: fails at what AWS has already detached, and finishes in the second run that it advises", async () => {
    const first = await project.destroy();
    expect(first.code, first.output).toBe(4);
    expect(new Set(first.output.match(/(?<=to perform: \w+:)\w+/g)), first.output).toEqual(new Set(refused));
    expect(first.output).toContain("run the same command again to finish");
    const { code, output } = await project.destroy();
    expect(code, output).toBe(0);
    expect(existingResources(await project.readBack())).toEqual({});
    expect(await project.emulator.response("ec2", "describe_addresses")).toEqual({ Addresses: [] });
  });
});
