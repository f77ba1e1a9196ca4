/** What the deploy policy denies, and allows apart from deploys. cluster.drills.ts covers those. */
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import {
  boundaryArn,
  deployPolicy,
  enforceDeployPolicy,
  stateStatement,
} from "../../support/aws/deploy-policy";
import { ACCOUNT_ID, DEPLOYER, Emulator } from "../../support/aws/emulator";
import { makeRole } from "../../support/aws/test-role";
import { NetworkNamespace } from "../../support/network/network-namespace";

const REGION = "eu-central-1";

let namespace: NetworkNamespace;
let emulator: Emulator;
beforeAll(async () => {
  namespace = await NetworkNamespace.create();
  emulator = await Emulator.start(namespace, REGION);
  await enforceDeployPolicy(emulator);
});
afterAll(() => namespace?.remove());

type Request = readonly [action: string, resource: string, context: object];

const arn = (service: string, resource: string): string =>
  `arn:aws:${service}:${service === "iam" ? "" : REGION}:${ACCOUNT_ID}:${resource}`;
const taggedAs = (cluster: string | undefined) => ({
  "aws:resourcetag/etcd-cluster": cluster,
  "ssm:resourcetag/etcd-cluster": cluster,
});
const adding = (cluster: string) => ({ "aws:requesttag/etcd-cluster": cluster });
const label = ([action, resource]: Request): string => `${action} ${resource}`;

async function denied(requests: readonly Request[], without: readonly string[] = []): Promise<string[]> {
  return (await emulator.comparePolicy(await deployPolicy("demo", without), requests)).missing;
}

/** Requests for the resources of a cluster, or for those without the tag. */
function requestsFor(cluster: string | undefined): Request[] {
  const actions = {
    "ec2 instance/i-1":
      "CreateTags DeleteTags TerminateInstances StopInstances RebootInstances AttachVolume GetConsoleOutput",
    "ec2 volume/vol-1": "CreateTags AttachVolume DetachVolume CreateSnapshot DeleteVolume",
    "ec2 snapshot/snap-1": "CreateTags CreateVolume RunInstances DeleteSnapshot",
    "ec2 network-interface/eni-1": "CreateTags DetachNetworkInterface AssociateAddress",
    "ec2 security-group/sg-1":
      "AuthorizeSecurityGroupIngress RevokeSecurityGroupEgress ModifySecurityGroupRules CreateNetworkInterface RunInstances DeleteSecurityGroup",
    "ec2 vpc/vpc-1": "CreateSubnet AttachInternetGateway ModifyVpcAttribute DeleteVpc",
    "ec2 route-table/rtb-1": "CreateRoute DeleteRoute AssociateRouteTable",
    "ec2 vpc-endpoint/vpce-1": "ModifyVpcEndpoint DeleteVpcEndpoints",
    "ec2 natgateway/nat-1": "DeleteNatGateway",
    "kms key/1": "ScheduleKeyDeletion UntagResource DeleteAlias",
  };
  const context = { ...taggedAs(cluster), ...adding("demo") };
  const name = cluster ?? "other";
  const object = `arn:aws:s3:::etcd-${name}-${ACCOUNT_ID}-${REGION}/members/etcd-0/server.key`;
  const alarm = arn("cloudwatch", `alarm:etcd-${name}/etcd-0/status`);
  const role = arn("iam", `role/etcd-${name}-etcd-0-${REGION}`);
  return [
    ...Object.entries(actions).flatMap(([where, names]) => {
      const [service = "", resource = ""] = where.split(" ");
      return names.split(" ").map((each): Request => [`${service}:${each}`, arn(service, resource), context]);
    }),
    ["ssm:StartSession", arn("ec2", "instance/i-1"), context],
    ["cloudwatch:PutMetricAlarm", alarm, {}],
    ["cloudwatch:SetAlarmState", alarm, {}],
    ["s3:GetObject", object, {}],
    ["s3:PutObject", object, {}],
    ["s3:GetEncryptionConfiguration", object.split("/")[0]!, {}],
    ["kms:Decrypt", arn("kms", "key/1"), { ...context, "kms:encryptioncontext:aws:s3:arn": object }],
    ["iam:PutRolePolicy", role, { ...context, "iam:permissionsboundary": boundaryArn() }],
    ["iam:TagRole", role, context],
    ["iam:DeleteRole", role, context],
    ["iam:PassRole", role, { ...context, "iam:passedtoservice": "ec2.amazonaws.com" }],
  ];
}

test("deploy policy: allows requests for the cluster's own resources", async () => {
  expect(await denied(requestsFor("demo"))).toEqual([]);
});

test.each(["demo-prod", "prod", undefined])("deploy policy: denies them for cluster %s", async (cluster) => {
  const requests = requestsFor(cluster);
  expect(await denied(requests)).toEqual(requests.map(label));
});

test("deploy policy: denies changing key policies, and using the tag of another cluster", async () => {
  const requests: Request[] = [
    ["kms:PutKeyPolicy", arn("kms", "key/1"), taggedAs("demo")],
    ["kms:PutKeyPolicy", arn("kms", "key/2"), {}],
    ["ec2:CreateTags", arn("ec2", "instance/i-1"), { ...taggedAs("demo"), ...adding("prod") }],
    ["ec2:CreateTags", arn("ec2", "instance/*"), { "ec2:createaction": "RunInstances", ...adding("prod") }],
  ];
  expect(await denied(requests)).toEqual(requests.map(label));
});

test("deploy policy: allows tagging other keys and groups only for the first deploy, and not those of a cluster", async () => {
  const tagging = (cluster: string | undefined): Request[] => [
    ["kms:TagResource", arn("kms", "key/1"), { ...taggedAs(cluster), ...adding("demo") }],
    ["ec2:CreateTags", arn("ec2", "security-group/sg-1"), { ...taggedAs(cluster), ...adding("demo") }],
  ];
  const later = ["CreateKey", "TagDefaultGroup"];
  expect(await denied(tagging("demo-prod"))).toHaveLength(2);
  expect(await denied(tagging(undefined), later)).toHaveLength(2);
  expect(await denied(tagging("demo"), later)).toEqual([]);
});

test("deploy policy: denies alarms that stop or terminate instances", async () => {
  const requests = ["stop", "terminate"].map((action): Request => [
    "cloudwatch:PutMetricAlarm",
    arn("cloudwatch", "alarm:etcd-demo/other"),
    { "cloudwatch:alarmactions": `arn:aws:automate:${REGION}:ec2:${action}` },
  ]);
  expect(await denied(requests)).toHaveLength(2);
});

test.each(["ssm:TerminateSession", "ssm:ResumeSession"])(
  "deploy policy: allows %s only for own sessions",
  async (action) => {
    const request = (owner: string): Request => [
      action,
      arn("ssm", `session/${owner}-1`),
      { "aws:userid": "AROA1:ann", "ssm:resourcetag/aws:ssmmessages:session-id": `AROA1:${owner}` },
    ];
    expect(await denied([request("ann"), request("bob")])).toEqual([label(request("bob"))]);
  },
);

test("deploy policy: allows the EC2 commands in messages and guides", async () => {
  const sources = readdirSync("lib", { recursive: true, encoding: "utf8" }).filter((file) =>
    file.endsWith(".ts"),
  );
  const commands = ["docs/aws.md", "docs/recovery.md", ...sources.map((file) => join("lib", file))].flatMap(
    (file) => readFileSync(file, "utf8").match(/(?<=aws ec2 )(?!wait )[a-z-]+/g) ?? [],
  );
  expect(commands).toContain("get-console-output");
  const resource = arn("ec2", "instance/i-1");
  expect(
    await denied(commands.map((name) => [`ec2:${name.replaceAll("-", "")}`, resource, taggedAs("demo")])),
  ).toEqual([]);
});

test("deploy policy: without Dns, allows the endpoints of Session Manager, but no change of records", async () => {
  const requests = ["AssociateVPCWithHostedZone", "ChangeResourceRecordSets"].map((name): Request => [
    `route53:${name}`,
    "*",
    {},
  ]);
  expect(await denied(requests, ["Dns"])).toEqual(["route53:ChangeResourceRecordSets *"]);
});

test("State statement: allows only the cluster's own state and lock", async () => {
  const stateRequests = (cluster: string): Request[] =>
    ["tfstate", "tfstate.tflock"].flatMap((extension) => {
      const object = `arn:aws:s3:::states/cdktf-etcd/${cluster}-aws.${extension}`;
      return ["Get", "Put", "Delete"].map((verb): Request => [`s3:${verb}Object`, object, {}]);
    });
  const policy = { Version: "2012-10-17", Statement: [await stateStatement("demo", "states")] };
  const others = ["prod", "demo-prod", "demo-aws"].flatMap(stateRequests);

  const { missing } = await emulator.comparePolicy(policy, [...stateRequests("demo"), ...others]);
  expect(missing).toEqual(others.map(label));
});

/** Sends a request such as `iam create_role`. @returns "ok", or the code of the error */
async function send(
  request: string,
  parameters: Record<string, unknown>,
  credentials = DEPLOYER,
): Promise<string> {
  const [service = "", operation = ""] = request.split(" ");
  const answer = await emulator.call({ service, operation, parameters, credentials });
  return answer.ok ? "ok" : answer.code;
}

const ADMINISTRATOR_ACCESS = "arn:aws:iam::aws:policy/AdministratorAccess";
const EVERYTHING = { Effect: "Allow", Action: "*", Resource: "*" };
const PolicyDocument = JSON.stringify({ Version: "2012-10-17", Statement: [EVERYTHING] });
const newRole = (RoleName: string, PermissionsBoundary?: string) => ({
  RoleName,
  PermissionsBoundary,
  AssumeRolePolicyDocument: "{}",
});

test("deploy policy: its holder can neither avoid, change nor remove the boundary", async () => {
  const [own, unbounded] = [{ RoleName: "etcd-demo-own" }, { RoleName: "etcd-demo-unbounded" }];
  const boundary = { PolicyArn: boundaryArn() };
  expect(await send("iam create_role", { ...newRole(own.RoleName, boundaryArn()), Path: "/a/b/" })).toBe(
    "ok",
  );
  await makeRole(emulator, unbounded.RoleName, [EVERYTHING]);
  for (const [operation, parameters] of [
    ["create_role", newRole("etcd-demo-new")],
    ["create_role", newRole("etcd-demo-new", ADMINISTRATOR_ACCESS)],
    ["create_role", newRole("etcd-demo-new", boundaryArn("demo-prod"))],
    ["put_role_permissions_boundary", { ...own, PermissionsBoundary: ADMINISTRATOR_ACCESS }],
    ["delete_role_permissions_boundary", own],
    ["create_policy_version", { ...boundary, PolicyDocument, SetAsDefault: true }],
    ["set_default_policy_version", { ...boundary, VersionId: "v1" }],
    ["delete_policy", boundary],
    ["create_policy", { PolicyName: "etcd-demo-boundary", PolicyDocument }],
    ["put_role_policy", { ...unbounded, PolicyName: "all", PolicyDocument }],
    ["attach_role_policy", { ...unbounded, PolicyArn: ADMINISTRATOR_ACCESS }],
    // The policy could be one that denies.
    ["delete_role_policy", { ...unbounded, PolicyName: "test" }],
    ["update_assume_role_policy", { ...unbounded, PolicyDocument }],
    ["attach_user_policy", { UserName: DEPLOYER.accessKeyId, PolicyArn: ADMINISTRATOR_ACCESS }],
  ] as const)
    expect(await send(`iam ${operation}`, parameters), operation).toBe("AccessDenied");
});

test("deploy policy: denies passing a role whose name only contains the cluster's prefix", async () => {
  const [RoleName, profile] = ["ci-etcd-demo-admin", { InstanceProfileName: "etcd-demo-profile" }];
  await makeRole(emulator, RoleName, [EVERYTHING]);
  expect(await send("iam create_instance_profile", profile)).toBe("ok");
  expect(await send("iam add_role_to_instance_profile", { ...profile, RoleName })).toBe("AccessDenied");
  const launch = { ImageId: "ami-12c6146b", MinCount: 1, MaxCount: 1 };
  expect(await send("ec2 run_instances", launch)).toBe("ok");
  expect(await send("ec2 run_instances", { ...launch, IamInstanceProfile: { Name: RoleName } })).toBe(
    "UnauthorizedOperation",
  );
});

test("boundary: limits a role that has all permissions to the objects of the cluster's bucket", async () => {
  const RoleName = "etcd-demo-all";
  expect(await send("iam create_role", newRole(RoleName, boundaryArn()))).toBe("ok");
  expect(await send("iam put_role_policy", { RoleName, PolicyName: "all", PolicyDocument })).toBe("ok");
  const role = await emulator.roleCredentials(RoleName);
  for (const [cluster, answer] of Object.entries({ demo: "ok", "demo-prod": "AccessDenied" })) {
    const Bucket = `etcd-${cluster}-${ACCOUNT_ID}-${REGION}`;
    await emulator.response("s3", "create_bucket", {
      Bucket,
      CreateBucketConfiguration: { LocationConstraint: REGION },
    });
    for (const credentials of [role, DEPLOYER])
      expect(await send("s3 put_object", { Bucket, Key: "a" }, credentials)).toBe(answer);
  }
  expect(await send("iam delete_role_permissions_boundary", { RoleName }, role)).toBe("AccessDenied");
  expect(await send("iam create_user", { UserName: "other" }, role)).toBe("AccessDenied");
});

test("emulator: finds no tags for an ID that no longer exists", async () => {
  const { VolumeId } = await emulator.response("ec2", "create_volume", {
    AvailabilityZone: `${REGION}a`,
    Size: 1,
    TagSpecifications: [{ ResourceType: "volume", Tags: [{ Key: "etcd-cluster", Value: "demo" }] }],
  });
  expect(await send("ec2 delete_volume", { VolumeId })).toBe("ok");
  expect(await send("ec2 delete_volume", { VolumeId })).toBe("UnauthorizedOperation");
});
