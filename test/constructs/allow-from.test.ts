import { DataAwsSecurityGroup } from "@cdktf/provider-aws/lib/data-aws-security-group";
import { Ec2ManagedPrefixList } from "@cdktf/provider-aws/lib/ec2-managed-prefix-list";
import { Eip } from "@cdktf/provider-aws/lib/eip";
import { AwsProvider } from "@cdktf/provider-aws/lib/provider";
import { SecurityGroup } from "@cdktf/provider-aws/lib/security-group";
import { Vpc } from "@cdktf/provider-aws/lib/vpc";
import { App, TerraformStack, TerraformVariable } from "cdktf";
import { describe, expect, test } from "vitest";
import { EtcdCluster, type ClientPeer, type ClusterOutputs, type EtcdClusterProps } from "../../lib";
import { EXISTING_VPC, REGION } from "../support/definitions";
import { Synthesized } from "../support/synthesized";
import { useProject } from "../support/use-project";

useProject();

function userStack(app = new App(), id = "platform"): TerraformStack {
  const stack = new TerraformStack(app, id);
  new AwsProvider(stack, "aws", { region: REGION });
  return stack;
}

const clusterIn = (stack: TerraformStack, props: Partial<EtcdClusterProps> = {}): EtcdCluster =>
  new EtcdCluster(stack, "etcd", { name: "shop", members: 1, tls: false, ...props });

/** The rules for clients as `PORT ATTRIBUTE SOURCE`, by logical ID, and the ranges in the output. */
function accessOf(stack: TerraformStack) {
  const synthesized = Synthesized.of(stack);
  const rules = Object.entries(synthesized.resources("aws_vpc_security_group_ingress_rule"))
    .filter(([, { description }]) => /^etcd (clients|metrics)$/.test(String(description)))
    .map(([id, rule]) => {
      const key = ["cidr_ipv4", "prefix_list_id", "referenced_security_group_id"].find(
        (each) => each in rule,
      );
      return [id, `${String(rule["from_port"])} ${key} ${String(rule[key ?? ""])}`] as const;
    });
  const [, output] = Object.entries(synthesized.json.output ?? {}).find(([id]) =>
    id.includes("etcd_cluster"),
  )!;
  return {
    byId: Object.fromEntries(rules),
    rules: rules.map(([, text]) => text).toSorted(),
    cidrs: (output.value as ClusterOutputs).aws?.clientCidrs,
  };
}

describe("allowFrom", () => {
  test("takes security groups, prefix lists and ranges in each form, and replaces the default", () => {
    const stack = userStack();
    const etcd = clusterIn(stack);
    const variable = (id: string): string => new TerraformVariable(stack, id, {}).stringValue;
    const peers: ClientPeer[] = [
      "10.50.0.0/16",
      new Vpc(stack, "vpc", {}).cidrBlock,
      `${new Eip(stack, "office").publicIp}/32`,
      { cidr: variable("range") },
      "pl-12345678",
      new Ec2ManagedPrefixList(stack, "offices", { name: "offices", addressFamily: "IPv4", maxEntries: 1 }),
      { prefixListId: variable("list") },
      "sg-12345678",
      new SecurityGroup(stack, "app"),
      new SecurityGroup(stack, "jobs").id,
      new DataAwsSecurityGroup(stack, "shared"),
      { securityGroupId: variable("group") },
    ];
    for (const peer of peers) etcd.allowFrom(peer);
    const ranges = [
      "10.50.0.0/16",
      "${aws_vpc.vpc.cidr_block}",
      "${aws_eip.office.public_ip}/32",
      "${var.range}",
    ];
    const lists = ["pl-12345678", "${aws_ec2_managed_prefix_list.offices.id}", "${var.list}"];
    const groups = [
      ...["sg-12345678", "${aws_security_group.app.id}", "${aws_security_group.jobs.id}"],
      ...["${data.aws_security_group.shared.id}", "${var.group}"],
    ];
    expect(accessOf(stack)).toMatchObject({
      cidrs: ranges,
      rules: [
        ...ranges.map((source) => `2379 cidr_ipv4 ${source}`),
        ...lists.map((source) => `2379 prefix_list_id ${source}`),
        ...groups.map((source) => `2379 referenced_security_group_id ${source}`),
      ].toSorted(),
    });
  });

  test("adds to aws.clientAccess, opens the metrics port, and creates no rule twice", () => {
    const stack = userStack();
    const [group, vpc] = [new SecurityGroup(stack, "app"), new Vpc(stack, "vpc", {})];
    const clientAccess = { cidrs: ["10.40.0.0/16", vpc.cidrBlock], securityGroupIds: [group.id] };
    const etcd = clusterIn(stack, { etcd: { metricsPort: 2381 }, aws: { clientAccess } });
    for (const peer of [group, group.id, vpc.cidrBlock, "10.50.0.0/16", "10.50.0.0/16"]) etcd.allowFrom(peer);
    // The members already have a rule for the client port.
    etcd.allowFrom(etcd.securityGroupId);
    const { rules, cidrs } = accessOf(stack);
    expect(cidrs).toEqual(["10.40.0.0/16", "${aws_vpc.vpc.cidr_block}", "10.50.0.0/16"]);
    expect(rules.map((rule) => rule.slice(0, 4))).toEqual([
      ...Array(4).fill("2379"),
      ...Array(5).fill("2381"),
    ]);
  });

  test("keeps the logical IDs of rules when calls are reordered, removed or moved to the props", () => {
    const rulesOf = (inProps: readonly string[], called: readonly string[]) => {
      const stack = userStack();
      const securityGroupIds = inProps.map((id) => new SecurityGroup(stack, id).id);
      const etcd = clusterIn(stack, { aws: { clientAccess: { securityGroupIds } } });
      for (const id of called) etcd.allowFrom(new SecurityGroup(stack, id));
      return accessOf(stack).byId;
    };
    const fewer = rulesOf(["c"], ["b"]);
    expect(Object.keys(fewer)).toHaveLength(2);
    expect(rulesOf([], ["a", "b", "c"])).toMatchObject(fewer);
  });

  test("distinguishes groups with the same ID in different stacks", () => {
    const app = new App();
    const groups = ["blue", "green"].map((id) => new SecurityGroup(userStack(app, id), "app"));
    const stack = userStack(app);
    const etcd = clusterIn(stack);
    for (const group of [...groups, ...groups]) etcd.allowFrom(group);
    expect(accessOf(stack).rules).toEqual([
      expect.stringMatching(/terraform_remote_state.*blue/),
      expect.stringMatching(/terraform_remote_state.*green/),
    ]);
  });

  test("is enough for a cluster in an existing VPC, which has no clients by default", () => {
    const stack = userStack();
    const etcd = clusterIn(stack, { aws: { network: EXISTING_VPC.aws.network } });
    expect(() => Synthesized.of(stack)).toThrow("Call allowFrom, or set aws.clientAccess");
    etcd.allowFrom("10.50.0.0/16");
    expect(accessOf(stack).rules).toEqual(["2379 cidr_ipv4 10.50.0.0/16"]);
  });

  test("rejects invalid peers, and keeps the default", () => {
    const stack = userStack();
    const etcd = clusterIn(stack);
    const cases: [unknown, string][] = [
      ["0.0.0.0/0", "opens the client port to the internet"],
      [{ cidr: "128.0.0.0/1" }, "opens the client port to the internet"],
      ["10.50.0.1", "must have a prefix length"],
      ["::/0", "got the IPv6 range"],
      ["sg-app", "must be a security group ID"],
      [new Vpc(stack, "vpc", {}), "or an IPv4 range, got ${aws_vpc.vpc.id}"],
      [new TerraformVariable(stack, "peer", {}).stringValue, "or an IPv4 range, got ${var.peer}"],
      [undefined, "must be a security group, a prefix list or an IPv4 range"],
    ];
    for (const [peer, message] of cases) expect(() => etcd.allowFrom(peer as ClientPeer)).toThrow(message);
    expect(accessOf(stack).rules).toEqual(["2379 cidr_ipv4 10.40.0.0/16"]);
  });
});

describe("allowMetricsFrom", () => {
  const etcd = { metricsPort: 2381 };

  test("adds to aws.metricsAccess, opens only the metrics port, and keeps the default clients", () => {
    const stack = userStack();
    const metricsAccess = { cidrs: ["10.50.0.0/24"], securityGroupIds: ["sg-12345678"] };
    const cluster = clusterIn(stack, { etcd, aws: { metricsAccess } });
    for (const peer of ["10.50.0.0/24", new SecurityGroup(stack, "scraper")]) cluster.allowMetricsFrom(peer);
    expect(accessOf(stack)).toMatchObject({
      cidrs: ["10.40.0.0/16"],
      rules: [
        "2379 cidr_ipv4 10.40.0.0/16",
        "2381 cidr_ipv4 10.40.0.0/16",
        "2381 cidr_ipv4 10.50.0.0/24",
        "2381 referenced_security_group_id ${aws_security_group.scraper.id}",
        "2381 referenced_security_group_id sg-12345678",
      ],
    });
  });

  test("keeps a rule for the whole VPC when the first client replaces the default", () => {
    const stack = userStack();
    clusterIn(stack, { etcd, aws: { metricsAccess: { cidrs: ["10.40.0.0/16"] } } }).allowFrom("10.50.0.0/16");
    expect(accessOf(stack).rules).toEqual([
      "2379 cidr_ipv4 10.50.0.0/16",
      "2381 cidr_ipv4 10.40.0.0/16",
      "2381 cidr_ipv4 10.50.0.0/16",
    ]);
  });

  test("rejects the internet, and a cluster without a metrics port", () => {
    expect(() => clusterIn(userStack(), { etcd }).allowMetricsFrom("0.0.0.0/0")).toThrow(
      "allowMetricsFrom: opens the metrics port to the internet",
    );
    expect(() => clusterIn(userStack()).allowMetricsFrom("10.50.0.0/24")).toThrow(
      "requires etcd.metricsPort",
    );
  });
});
