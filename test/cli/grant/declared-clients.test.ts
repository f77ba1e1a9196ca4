/** What needs no running member in a definition with `clients`. declared-clients.drills.ts follows the advice. */
import { AwsProvider } from "@cdktf/provider-aws/lib/provider";
import { App, TerraformStack } from "cdktf";
import { readFileSync, writeFileSync } from "node:fs";
import { beforeEach, expect, test } from "vitest";
import { stringify } from "yaml";
import { EtcdCluster } from "../../../lib";
import { EXIT } from "../../../lib/cli/exit-codes";
import { cli, inEmptyFolder, writeState } from "../../support/in-process";

const clients = {
  shop: { readWrite: ["/shop/"], read: ["/prices/"] },
  web: { readWrite: ["/web/"], password: true },
};
const MEMBER = { name: "etcd-0", endpoint: "https://127.0.0.1:1", peerUrl: "", address: "127.0.0.1" };
const OUTPUTS = { schemaVersion: 2, name: "demo", target: "local", members: [MEMBER], learners: [] };

beforeEach(() => {
  inEmptyFolder();
  writeFileSync("cluster.yaml", stringify({ name: "demo", target: "local", members: 1, clients }));
  writeFileSync("password", "secret");
  writeState("local", OUTPUTS);
});

test.each([
  ["shop --prefix /prices/ --write", '`shop: { readWrite: ["/shop/", "/prices/"] }`'],
  ["shop --prefix /shop/a/ --read", "already gives shop this access"],
  ["shop --root", "`shop: { root: true }`"],
  ["web --all-keys --read", '`web: { readWrite: ["/web/"], read: ["*"], password: true }`'],
  ["shop --prefix /a/ --read --password-file password", '`NEW-NAME: { read: ["/a/"], password: true }`'],
  ["a:b --prefix /a/ --read", '`NEW-NAME: { read: ["/a/"] }`'],
  ["etcd-0 --root", "is an administrator or a member"],
  ["shop --prefix /shop/ --write --revoke", '`shop: { read: ["/shop/", "/prices/"] }`'],
  ["shop --prefix /prices/ --revoke", '`shop: { readWrite: ["/shop/"] }`'],
  ["shop --prefix /shop/a/ --revoke", "narrower prefixes"],
  ["shop --prefix /a/ --revoke", "does not give shop this access"],
  ["shop --all-keys --revoke", "delete the entry shop"],
  ["other --all-keys --revoke", "other has no entry"],
])("grant: refuses %s, and shows the edit", async (options, advice) => {
  const { code, stdout, stderr } = await cli("grant", ...options.split(" "));
  expect([code, stdout]).toEqual([EXIT.usage, ""]);
  expect(stderr).toContain("declared under clients in cluster.yaml");
  expect(stderr).toContain(advice);
});

test("grant --stack: refuses a change, and advises a deploy of the stack", async () => {
  const app = new App({ outdir: "cdktf.out" });
  const stack = new TerraformStack(app, "platform");
  const region = { region: "eu-central-1" };
  new AwsProvider(stack, "aws", region);
  new EtcdCluster(stack, "demo", { name: "demo", aws: region, clients });
  app.synth();
  const aws = { ...region, vpcId: "", subnetIds: [], routeTableIds: [], securityGroupId: "", bucket: "b" };
  writeFileSync("outputs.json", JSON.stringify({ etcd: { value: { ...OUTPUTS, target: "aws", aws } } }));

  const selector = ["--stack", "cdktf.out/stacks/platform", "--outputs-file", "outputs.json"];
  const { code, stderr } = await cli("grant", "k3s", "--root", ...selector);
  expect(code, stderr).toBe(EXIT.usage);
  expect(stderr).toContain("declared under clients in the EtcdCluster of cdktf.out/stacks/platform");
  expect(stderr).toContain("`k3s: { root: true }`, and run `npx cdktf deploy platform;");
});

test("connect: names the password file of a client, without its content", async () => {
  await cli("pki", "init");
  const folder = "pki/demo.local";
  const operator = `${folder}/clients/operator`;
  const tls = { caFile: `${folder}/client-ca.crt`, certFile: `${operator}.crt`, keyFile: `${operator}.key` };
  writeState("local", { ...OUTPUTS, tls });

  const file = `${folder}/clients/web.password`;
  for (const format of ["shell", "json"]) {
    const { stdout } = await cli("connect", "--client", "web", "--output", format);
    expect(stdout).toContain(file);
    expect(stdout).not.toContain(readFileSync(file, "utf8").trim());
  }
});
