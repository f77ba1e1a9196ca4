/** For the tests of the key `clients`, which use a cluster with one member. */
import type { Clients } from "../../../../lib/cluster/definition-clients";
import type { Lab } from "../../../support/lab/lab";
import { labDefinition, REGION } from "../../../support/lab/lab-definition";
import { planOf } from "./plan";
import { etcdctl } from "./shared-lab";

export const BASE = { name: "shop", target: "aws", members: 1 } as const;
export const SEARCH = { search: { readWrite: ["/search/"] } };
export const BILLING = { billing: { readWrite: ["/billing/"] } };
export const STACK_FOLDER = "cdktf.out/stacks/shop";

/** Returns a command for the own stack. */
export const cli = (words: string): string => `node_modules/.bin/cdktf-etcd ${words} --stack ${STACK_FOLDER}`;

/** Returns etcd's users, without the administrators. */
export async function clientUsers(lab: Lab): Promise<string[]> {
  const lines = (await etcdctl(lab, "user list")).split("\n");
  return lines.filter((name) => !["root", "operator", "etcd-0"].includes(name));
}

/** Returns the actions and the errors of a plan. */
export async function pending({ project }: Lab): Promise<string[]> {
  const { actions, errors } = await planOf(project.terraform, project.stackFolder);
  return [...actions, ...errors];
}

/** Returns the props with which `EtcdCluster` boots in the lab. */
export function labProps(lab: Lab): object {
  const { etcd, aws } = labDefinition(lab.mirror);
  const clientAccess = { cidrs: [lab.cluster.aws.network.cidr] };
  return { name: "shop", members: 1, etcd, aws: { ...aws, clientAccess } };
}

/**
 * Writes the app of an own stack with these clients.
 *
 * @param rest further statements, which can use `stack` and `etcd`
 */
export function writeApp(lab: Lab, clients: Clients, rest = ""): Promise<void> {
  return lab.project.write(
    "main.js",
    `const { AwsProvider } = require("@cdktf/provider-aws/lib/provider");
     const { App, LocalBackend, TerraformStack } = require("cdktf");
     const { EtcdCluster } = require("cdktf-etcd");
     const app = new App();
     const stack = new TerraformStack(app, "shop");
     new LocalBackend(stack, { path: "../../../terraform.shop.tfstate" });
     new AwsProvider(stack, "aws", { region: "${REGION}" });
     const etcd = new EtcdCluster(stack, "etcd", ${JSON.stringify({ ...labProps(lab), clients })});
     ${rest}
     app.synth();`,
  );
}
