/** A deployed cluster whose certificates or CAs have expired recovers with the commands that are printed. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { planPki } from "../../lib/pki/plan";
import { CliProject } from "../support/cli";
import { daysFromNow, onLocal, reissueFor, withLifetime } from "../support/pki-project";

const plan = planPki(onLocal({ name: "e2e" }));
const VERIFY = ["verify", "--checks", "peer-certificate", "--call-timeout", "3s"];
const EXPIRED = { notBefore: daysFromNow(-10), notAfter: daysFromNow(-2) };

let project: CliProject;
beforeAll(async () => {
  project = await CliProject.createKept();
  await project.succeeds("up");
  await project.etcdctl(["put", "kept", "yes"]);
});
afterAll(() => project?.dispose());

const read = (file: string): string => readFileSync(join(project.folder, file), "utf8");

async function fails(...words: string[]): Promise<string> {
  const { code, output } = await project.run(words);
  expect(code, output).not.toBe(0);
  expect(output).not.toMatch(/another\s+CA/);
  return output.replaceAll(/\s+/g, " ");
}

const follow = (output: string, ...more: string[]): Promise<string> =>
  project.succeeds(...(/`cdktf-etcd (pki r[^`]*)`/.exec(output)?.[1]?.split(" ") ?? [output]), ...more);

test.each([
  ["server", EXPIRED, "the member's certificate expired on"],
  ["client", EXPIRED, '("operator") expired on'],
  ["peer", { notBefore: daysFromNow(2), notAfter: daysFromNow(300) }, "is not valid before"],
] as const)(
  "verify: names the command that replaces outdated %s certificates",
  async (purpose, validity, says) => {
    const leaves = plan.leaves.filter((leaf) => leaf.purpose === purpose);
    await reissueFor(validity, leaves, plan, project.folder);
    const output = await fails(...VERIFY);
    expect(output).toContain(says);
    await follow(output);
  },
);

test("verify and pki renew: report an expired CA, which pki rotate-ca replaces without losing data", async () => {
  const { certFile, keyFile } = plan.authorities.peer;
  await project.write(certFile, await withLifetime(read(certFile), read(keyFile), EXPIRED));
  const verified = await fails(...VERIFY);
  expect(verified).toMatch(/peer CA of e2e", which expired on .*`cdktf-etcd pki rotate-ca --allow-downtime/);
  expect(await fails("up")).toContain("cdktf-etcd pki rotate-ca --allow-downtime");
  expect(await fails("pki", "rotate-ca", "--yes")).toContain("all members have to restart at once");
  const renewed = await fails("pki", "renew");
  expect(renewed).toContain(`${certFile} expired on`);
  expect(await follow(renewed, "--yes")).toContain("their new certificates and keys");
  expect((await project.etcdctl(["get", "kept"])).stdout, "lost write").toBe("kept\nyes\n");
  expect(await project.succeeds("pki", "renew")).toContain("nothing to renew");
});
