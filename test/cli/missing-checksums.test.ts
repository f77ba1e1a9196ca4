import { writeFileSync } from "node:fs";
import { expect, test } from "vitest";
import { EXIT } from "../../lib/cli/exit-codes";
import { cli, inEmptyFolder } from "../support/in-process";

function define(etcd: string): void {
  writeFileSync("cluster.yaml", `name: demo\ntarget: aws\naws: { region: eu-central-1 }\netcd:\n${etcd}`);
}

test("definition: the error for an unpinned release contains the lines that pin it", async () => {
  inEmptyFolder();
  const downloadBaseUrl = "http://127.0.0.1:1";
  define(`  release: 3.7.99\n  downloadBaseUrl: ${downloadBaseUrl}\n`);
  const { code, stderr } = await cli("render", "etcd-0");
  expect(code).toBe(EXIT.usage);
  expect(stderr).toBe(`cluster.yaml:5:12 etcd.release: has no known SHA-256 checksum for arm64, got "3.7.99"
    add its SHA-256 checksum, published in ${downloadBaseUrl}/v3.7.99/SHA256SUMS:
      etcd:
        release: 3.7.99
        sha256:
          arm64: <sha256 of etcd-v3.7.99-linux-arm64.tar.gz>
1 error in the definition; nothing was changed
`);
  const lines = stderr.split("\n").slice(3, 6).join("\n").replaceAll(/^ {6}/gm, "");
  define(`${lines.replace(/<.*>/, "2b".repeat(32))}\n  downloadBaseUrl: ${downloadBaseUrl}\n`);
  expect(await cli("render", "etcd-0")).toMatchObject({ code: EXIT.ok, stderr: "" });
});
