import { AwsProvider } from "@cdktf/provider-aws/lib/provider";
import { App, TerraformStack, TerraformVariable } from "cdktf";
import { describe, expect, test } from "vitest";
import { EtcdCluster, type EtcdClusterProps } from "../../lib";
import { CLIENTS_VARIABLE } from "../../lib/terraform/deploy-variables";
import { local, REGION } from "../support/definitions";
import { synthesize, Synthesized, type Attributes } from "../support/synthesized";
import { useProject } from "../support/use-project";

useProject();

const clients = {
  checkout: { readWrite: ["/checkout/"], read: ["/prices/"] },
  patroni: { readWrite: ["/service/"], password: true },
};

function userStack(): TerraformStack {
  const stack = new TerraformStack(new App(), "platform");
  new AwsProvider(stack, "aws", { region: REGION });
  return stack;
}

const cluster = (props: Partial<EtcdClusterProps>, stack = userStack()): EtcdCluster =>
  new EtcdCluster(stack, "etcd", { name: "shop", members: 1, ...props });

const synthesized = (etcd: EtcdCluster): Synthesized => Synthesized.of(TerraformStack.of(etcd));

/** Returns the resource that passes the clients to its provisioner, and the local that its trigger names. */
function plannedIn(stack: Synthesized): { trigger: string | undefined; value: unknown } {
  const resource = stack.all("terraform_data").find((one) => JSON.stringify(one).includes(CLIENTS_VARIABLE));
  const trigger = (resource?.["triggers_replace"] as Attributes | undefined)?.["clients"] as
    string | undefined;
  return { trigger, value: stack.json.locals?.[/local\.(\w+)/.exec(trigger ?? "")?.[1] ?? ""] };
}

describe("trigger", () => {
  test("EtcdCluster: has the clients in the trigger of the check, unless the check is left for later", () => {
    expect(plannedIn(synthesized(cluster({ clients })))).toEqual({
      trigger: expect.stringMatching(/^\$\{var\.cdktf_etcd_auth_pending == "shop" \? null : local\.\w+\}$/),
      value: clients,
    });
  });

  test("LocalStack: has the clients in the trigger of up", async () => {
    expect(plannedIn(await synthesize(local({ clients })))).toEqual({
      trigger: "${local.clients}",
      value: clients,
    });
  });

  test("synthesis: tells clients: {} from a definition without the key", async () => {
    expect(plannedIn(synthesized(cluster({ clients: {} }))).value).toBe("${{}}");
    for (const { text } of [synthesized(cluster({})), await synthesize(local())]) {
      expect(text).not.toContain(CLIENTS_VARIABLE);
      expect(text).not.toMatch(/"(\w+_verify_)?clients\w*":/);
    }
  });

  test("EtcdCluster: an edit of clients changes no resource", () => {
    const resources = (props: Partial<EtcdClusterProps>) => synthesized(cluster(props)).json.resource;
    expect(resources({ clients })).toEqual(resources({ clients: {} }));
  });

  test("EtcdCluster: with postDeployCheck: false, warns that roll must apply the clients", () => {
    const etcd = cluster({ clients, postDeployCheck: false });
    expect(etcd.node.metadata.map(({ data }) => String(data))).toContainEqual(
      expect.stringMatching(/does not apply auth and clients: run `npx cdktf-etcd roll --stack \S+platform`/),
    );
    expect(synthesized(etcd).text).not.toContain(CLIENTS_VARIABLE);
  });
});

describe("CDKTF tokens", () => {
  test.each<[string, (variable: TerraformVariable) => unknown, RegExp]>([
    ["a prefix", (it) => ({ app: { read: [it.stringValue] } }), /read\[0\]: must be known during synthesis/],
    ["a part of a prefix", (it) => ({ app: { read: [`/${it.stringValue}/`] } }), /must be known during/],
    ["a number in a prefix", (it) => ({ app: { read: [`/${it.numberValue}/`] } }), /must be known during/],
    ["a list", (it) => ({ app: { readWrite: it.listValue } }), /readWrite\[0\]: must be known during/],
    ["a name", (it) => ({ [it.stringValue]: { root: true } }), /must be a name.*got a reference/],
    ["root", (it) => ({ app: { root: it.booleanValue } }), /clients\.app\.root: must be true or false/],
  ])("EtcdCluster: refuses a token as %s", (_, define, error) => {
    const stack = userStack();
    const given = define(new TerraformVariable(stack, "input", {})) as EtcdClusterProps["clients"];
    expect(() => cluster({ clients: given }, stack)).toThrow(error);
  });

  test.each(["/${var.a}/", "/%{if a}/"])("EtcdCluster: refuses the expression in %s", (prefix) => {
    expect(() => cluster({ clients: { app: { read: [prefix] } } })).toThrow("starts an expression");
  });
});

describe("grantClient", () => {
  test.each(["search", "constructor", "Checkout"])("refuses the undeclared name %s", (name) => {
    expect(() => cluster({ clients }).grantClient(name, "role")).toThrow(`${name} is not among the clients`);
  });

  test("uploads the password of a client that has one, and returns its URL", () => {
    const etcd = cluster({ clients });
    expect(etcd.grantClient("checkout", "checkout-role")).not.toHaveProperty("passwordUrl");
    const { keyUrl, passwordUrl } = etcd.grantClient("patroni", "patroni-role");
    expect(passwordUrl).toBe(keyUrl.replace("client.key", "password"));

    const objects = synthesized(etcd).all("aws_s3_object");
    expect(objects.filter(({ key }) => String(key).endsWith("password"))).toMatchObject([
      { key: "clients/patroni/password", source: expect.stringContaining("clients/patroni.password") },
    ]);
  });
});
