/** A local cluster with certificates that the definition names, and that cannot be used. */
import { join } from "node:path";
import { expect, test } from "vitest";
import { EXIT } from "../../lib/cli/exit-codes";
import { TestAuthority } from "../support/certificates";
import { CliProject } from "../support/cli";

test.each([
  ["client", "certFile", "missing.crt", "missing.crt does not exist"],
  ["peer", "caFile", "cluster.yaml", "cluster.yaml is not a PEM certificate"],
  ["operator", "caFile", "tls", "tls: it is a folder"],
])("up: reports tls.%s.%s: %s, and down still works", async (plane, key, file, message) => {
  const project = await CliProject.create({ members: 1 });
  const ca = await TestAuthority.create(join(project.folder, "tls"));
  const good = { caFile: ca.caFile, ...(await ca.issue("good")) };
  const bad = { ...good, [key]: join(project.folder, file) };
  await project.define({ members: 1, tls: { client: good, peer: good, operator: good, [plane]: bad } });
  const { code, stderr } = await project.run(["up"]);
  expect(stderr).toMatch(message);
  expect(code).toBe(EXIT.external);
  await project.succeeds("down");
});
