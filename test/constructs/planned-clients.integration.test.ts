/** Applies the planned clients by themselves, so that Terraform needs no provider. */
import { App, TerraformStack, Testing } from "cdktf";
import { readFileSync, writeFileSync } from "node:fs";
import { gunzipSync } from "node:zlib";
import { expect, test } from "vitest";
import { runProgram } from "../../lib/common/run-program";
import { addPlannedClients } from "../../lib/constructs/planned-clients";
import { TerraformData } from "../../lib/constructs/terraform-data";
import { CLIENTS_VARIABLE } from "../../lib/terraform/deploy-variables";
import { local } from "../support/definitions";
import { terraformBinary } from "../support/terraform";
import { useProject } from "../support/use-project";

useProject();

const NAMES = ["constructor", "toString", "123", "007", "a.b", "camelCase", "null", "for", "resolve", "fqn"];
const PREFIXES = ['/"a"/', "/a\\nb\\/", "/größe/鍵/🔑/", "/$a/$$/%/{b}/", "/<&>/a b/", "*", "$*"];

test("addPlannedClients: the provisioner gets unusual names and prefixes unchanged", async () => {
  const clients = {
    ...Object.fromEntries(NAMES.map((name) => [name, { readWrite: PREFIXES }])),
    flags: { read: ["/a/"], readWrite: [], root: false, password: true },
  };
  const stack = new TerraformStack(new App(), "platform");
  const { trigger, environment } = addPlannedClients(stack, local({ clients }), "false");
  new TerraformData(stack, "check", {
    triggersReplace: trigger,
    provisioners: [{ type: "local-exec", command: `echo "$${CLIENTS_VARIABLE}" >passed`, environment }],
  });
  writeFileSync("cdk.tf.json", Testing.synth(stack));

  const env = { ...process.env, CHECKPOINT_DISABLE: "1" };
  const { exitCode, stderr } = await runProgram(terraformBinary(), ["apply", "-auto-approve"], { env });
  expect(exitCode, stderr).toBe(0);
  const passed = gunzipSync(Buffer.from(readFileSync("passed", "utf8"), "base64")).toString();
  expect(JSON.parse(passed)).toEqual(clients);
});
