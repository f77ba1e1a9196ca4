/** Errors that `up` reports after it has found Terraform, and before it changes anything. */
import { mkdirSync, writeFileSync } from "node:fs";
import { expect, test } from "vitest";
import { EXIT } from "../../lib/cli/exit-codes";
import { cli, inEmptyFolder, namesHere, writeState } from "../support/in-process";

test("up: does not create a new CA for a cluster that is deployed on AWS", async () => {
  inEmptyFolder();
  writeFileSync("cluster.yaml", "name: demo\ntarget: aws\naws: { region: eu-central-1 }\n");
  writeState("aws", { name: "demo" });
  const before = namesHere();
  const { code, stderr } = await cli("up");
  expect(code).toBe(EXIT.external);
  expect(stderr).toContain(
    "cluster demo is deployed (terraform.demo-aws.tfstate), but its certificates are missing: pki/demo/client-ca.crt and pki/demo/peer-ca.crt",
  );
  expect(stderr).toContain("copy pki/demo from the machine that deployed demo");
  expect(namesHere()).toEqual(before);
  mkdirSync("pki/demo", { recursive: true });
  writeFileSync("pki/demo/client-ca.crt", "a CA");
  expect((await cli("up")).stderr).toContain("certificates are missing: pki/demo/peer-ca.crt\n");
});
