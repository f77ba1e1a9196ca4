import { existsSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { aws } from "../support/definitions";
import { synthesize } from "../support/synthesized";
import { useProject } from "../support/use-project";

useProject();

test("AwsStack: uploads the members' certificates and keys, but not the keys of the CAs and the operator", async () => {
  const stack = await synthesize(aws());
  const folder = join(process.cwd(), "cdktf.out", "stacks", "demo-aws");
  const files = stack
    .all("aws_s3_object")
    .filter(({ key }) => /\.(crt|key)$/.test(String(key)))
    .map(({ source }) => String(source))
    .concat(Object.values(stack.json.locals?.["ca_certificate_files"] as Record<string, string>));
  expect(files).toHaveLength(3 * 8);
  for (const file of files) {
    expect(existsSync(join(folder, file)), file).toBe(true);
    expect(file).not.toMatch(/ca\.key$|\/clients\//);
  }
});

test("AwsStack: destroys the KMS key only after the bucket", async () => {
  const stack = await synthesize(aws({ members: 1 }));
  expect(stack.all("aws_s3_bucket")).toMatchObject([{ depends_on: ["local.storage_key_arn"] }]);
  expect(stack.json.locals?.["storage_key_arn"]).toContain("aws_kms_key.storage_key");
});

test("AwsStack: truncates IAM role names to 64 characters, and keeps them unique", async () => {
  const members = ["a", "b", "c"].map((last) => ({ name: `${"m".repeat(62)}${last}` }));
  const stack = await synthesize(aws({ members }));
  const names = stack.all("aws_iam_role").map(({ name }) => String(name));
  expect(new Set(names).size).toBe(3);
  for (const name of names) expect(name).toMatch(/^etcd-demo-m{45}-[0-9a-f]{8}$/);
});
