/** Clusters whose gateway cannot have a certificate of its own. */
import { join } from "node:path";
import { expect, test } from "vitest";
import { CliProject } from "../support/cli";

test("verify: advises turning the gateway off with your own certificates", async () => {
  const project = await CliProject.create({ members: 1, auth: true });
  await project.succeeds("up");
  const verify = () => project.succeeds("verify", "--checks", "gateway-access", "--output", "json");
  const files = (ca: string, leaf: string) => {
    const path = (file: string): string => join(project.folder, "pki/e2e.local", file);
    return { caFile: path(`${ca}-ca.crt`), certFile: path(`${leaf}.crt`), keyFile: path(`${leaf}.key`) };
  };
  const own = {
    client: files("client", "members/{member}/server"),
    peer: files("peer", "members/{member}/peer"),
    operator: files("client", "clients/operator"),
  };
  const definition = { members: 1, tls: own };
  await project.define({ ...definition, etcd: { settings: { enableGrpcGateway: true } } });
  await project.succeeds("up");
  expect(await verify()).toMatch(/with your own certificates, [^]*enableGrpcGateway: false/);
  await project.define({ ...definition, etcd: { settings: { enableGrpcGateway: false } } });
  await project.succeeds("up");
  expect(await verify()).toContain("the gateway is off");
  const { code, output } = await project.run(["pki", "issue", "--client", "web", "--no-common-name"]);
  expect(code).not.toBe(0);
  expect(output).toMatch(/not confirmed for etcd-0|does not manage the certificates/);
});
