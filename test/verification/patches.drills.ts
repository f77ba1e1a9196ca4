/** The flaw that etcd 3.5.37 and 3.6.18 have fixed: a read with an empty `range_end` passes the permissions. */
import { readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { parse } from "yaml";
import { hostArchitecture } from "../../lib/binaries/etcd-source";
import { ClusterClient } from "../../lib/client";
import type { ClusterDefinition } from "../../lib/cluster/definition";
import { tarballName } from "../../lib/cluster/etcd-release";
import { pkiLayout } from "../../lib/cluster/pki-layout";
import { CliProject } from "../support/cli";
import { etcdOfRelease, newestRelease, RELEASES } from "../support/etcd";
import { userCommands } from "../support/manual-users";
import { releaseServer } from "../support/release-server";
import { succeeds } from "../support/succeeds";
import { STEP_MS } from "../support/timeouts";

const WARNING = "lets users act beyond their permissions";

/** Starts the cluster, with an application that may read only `/app/`, and a key that sorts after it. */
async function deploy(project: CliProject): Promise<void> {
  await project.succeeds("up");
  await project.succeeds("pki", "issue", "--client", "app");
  for (const words of userCommands("app", { read: ["/app/"] })) await project.succeeds("etcdctl", ...words);
  for (const key of ["/app/a", "/other/secret"]) await project.succeeds("etcdctl", "put", key, "value");
}

/** Returns the keys that the application gets for a read of its own key with an empty `range_end`. */
function readAsApplication(project: CliProject): Promise<string[]> {
  const { clientCa, client } = pkiLayout({ name: project.name, target: "local" });
  const { certFile, keyFile } = client("app");
  const pem = (file: string): Buffer => readFileSync(join(project.folder, file));
  const tls = { ca: pem(clientCa.certFile), cert: pem(certFile), key: pem(keyFile) };

  return ClusterClient.with(
    { endpoints: project.endpoints(1), tls, callTimeoutMs: 60_000 },
    async ({ all }) => {
      const request = { key: Buffer.from("/app/a"), range_end: Buffer.alloc(0) };
      const { kvs } = await all[0]!.call(({ kv }, call) => kv.range(request, call));
      return kvs.map(({ key }) => key.toString());
    },
  );
}

/** Returns the `etcd` keys that the warning leads to. */
function documentedKeys(warning: string): NonNullable<ClusterDefinition["etcd"]> {
  const sectionOf = (page: string, heading: string): string =>
    readFileSync(page, "utf8").split(`## ${heading}\n`)[1]?.split("\n## ")[0] ?? "";
  const [, page = "", anchor = ""] = /see (\S+\.md)#([\w-]+)/.exec(warning) ?? [];
  const heading = anchor.replaceAll("-", " ").replace(/^./, (first) => first.toUpperCase());
  const [, title = "", linked = ""] = /\[(.+?)\]\((\w+\.md)#/.exec(sectionOf(page, heading)) ?? [];
  const section = sectionOf(join(dirname(page), linked), title);
  const yaml = /```yaml\n([^`]+)/.exec(section)?.[1] ?? "";
  return (parse(yaml) as ClusterDefinition).etcd!;
}

test(
  "verify: warns about the flaw of 3.6.17, and its advice removes both the flaw and the warning",
  { timeout: STEP_MS },
  async () => {
    const [flawed, fixed] = [await etcdOfRelease("3.6.17"), await etcdOfRelease(newestRelease("3.7"))];
    const project = await CliProject.create({ auth: true, local: { etcdPath: flawed.etcd } });
    await deploy(project);

    expect(await readAsApplication(project)).toEqual(["/app/a", "/other/secret"]);
    const output = await project.succeeds("verify");
    const warning = output.slice(output.indexOf(`etcd 3.6.17 ${WARNING}`));
    expect(warning).toContain("upgrade to 3.6.18 or later");
    expect((await project.run(["verify", "--strict"])).code).toBe(1);

    const mirror = await releaseServer(fixed);
    onTestFinished(() => mirror.close());
    // The mirror has a tarball of its own.
    const sha256 = { [hostArchitecture()!]: mirror.sha256 };
    const etcd = { ...documentedKeys(warning), sha256, downloadBaseUrl: mirror.baseUrl };
    await project.define({ auth: true, etcd });
    // Without the tests' etcd in PATH, the release can come only from the mirror.
    await succeeds(project.run(["up"], { env: { PATH: process.env["PATH"] } }));

    expect(mirror.requests).toEqual([
      `/v${fixed.release}/${tarballName(fixed.release, hostArchitecture()!)}`,
    ]);
    expect(await project.succeeds("grant")).toContain("/app/");
    expect(await readAsApplication(project)).toEqual(["/app/a"]);
    expect(await project.succeeds("verify")).not.toContain(WARNING);
  },
);

test("maintain: its lines install a newer patch from a mirror", { timeout: STEP_MS }, async () => {
  const [old, newer] = [await etcdOfRelease("3.6.17"), await etcdOfRelease("3.6.18")];
  const mirror = await releaseServer(newer);
  onTestFinished(() => mirror.close());
  mirror.answerWith(({ url = "" }, response, tarball) => {
    if (!url.startsWith("/v3.6.18/")) return void response.writeHead(404).end();
    const lines = (["amd64", "arm64"] as const).map(
      (cpu) => `${mirror.sha256}  ${tarballName("3.6.18", cpu)}\n`,
    );
    response.end(url.endsWith("/SHA256SUMS") ? lines.join("") : tarball);
  });
  const etcd = { release: "3.6.17", downloadBaseUrl: mirror.baseUrl };
  const project = await CliProject.create({ etcd, local: { etcdPath: old.etcd } });
  await project.succeeds("up");

  const output = await project.succeeds("maintain");
  const printed = parse(/^ +etcd:\n(?: +.*\n)+/m.exec(output)?.[0] ?? "") as ClusterDefinition;
  await project.define({ etcd: { ...etcd, ...printed.etcd } });
  await succeeds(project.run(["up"], { env: { PATH: process.env["PATH"] } }));

  expect(await project.succeeds("maintain")).toMatch(
    /^verification +ok[^]*^etcd patches +ok +none after 3\.6\.18/m,
  );
});

test.for(RELEASES)("etcd %s: has neither the flaw nor the warning", async (release) => {
  const { etcd } = await etcdOfRelease(release);
  const project = await CliProject.create({ members: 1, auth: true, local: { etcdPath: etcd } });
  await deploy(project);

  expect(await readAsApplication(project)).toEqual(["/app/a"]);
  expect(await project.succeeds("verify")).not.toContain(WARNING);
});
