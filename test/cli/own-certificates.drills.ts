/** A local cluster with certificates that the definition names, and that cannot be used. */
import { execFileSync } from "node:child_process";
import { appendFileSync, readFileSync } from "node:fs";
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
  await project.define({
    members: 1,
    auth: false,
    tls: { client: good, peer: good, operator: good, [plane]: bad },
  });
  const { code, stderr } = await project.run(["up"]);
  expect(stderr).toMatch(message);
  expect(code).toBe(EXIT.external);
  await project.succeeds("down");
});

test("roll: refuses an appended CA that etcd would ignore, until the printed command has repaired it", async () => {
  const project = await CliProject.create({ members: 1 });
  const old = await TestAuthority.create(join(project.folder, "old"));
  const next = await TestAuthority.create(join(project.folder, "next"));
  const files = { caFile: old.caFile, ...(await old.issue("old")) };
  await project.define({ members: 1, auth: false, tls: { client: files, peer: files, operator: files } });
  await project.succeeds("up");

  appendFileSync(old.caFile, `\n\ufeff${readFileSync(next.caFile, "utf8")}`);
  const { code, stderr } = await project.run(["roll", "--all", "--yes"]);
  expect(stderr).toMatch(`${old.caFile} has a block in line`);
  expect(code).toBe(EXIT.external);

  execFileSync("sh", ["-c", /perl .*/.exec(stderr)![0]]);
  await project.succeeds("roll", "--all", "--yes");
  const { certFile, keyFile } = await next.issue("next");
  await project.succeeds("services", "list", "--cert", certFile, "--key", keyFile);
});
