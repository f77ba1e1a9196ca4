/** What needs no running member in a definition with `clients`. declared-clients.drills.ts follows the advice. */
import { readFileSync, writeFileSync } from "node:fs";
import { beforeEach, expect, test } from "vitest";
import { stringify } from "yaml";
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
  writeState("local", OUTPUTS);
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
