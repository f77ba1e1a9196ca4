/** The key `clients` through `cdktf deploy`. The tests share one member, and run in this order. */
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { parse, stringify } from "yaml";
import type { Clients } from "../../../lib/cluster/definition-clients";
import { cdktfJson } from "../../support/aws/aws-project";
import { CliProject } from "../../support/cli";
import { mostClients } from "../../support/most-clients";
import { stopAfterFailure } from "../../support/stop-after-failure";
import { succeeds } from "../../support/succeeds";
import { SLOW_MS } from "../../support/timeouts";

const TERRAFORM = "terraform -chdir=cdktf.out/stacks/e2e-local";
const SHOP = { shop: { readWrite: ["/shop/"] } };
const BOTH = { ...SHOP, search: { readWrite: ["/search/"], password: true } };

let project: CliProject;
beforeAll(async () => {
  project = await CliProject.createKept({ members: 1 });
  await project.write("cdktf.json", cdktfJson(project.folder));
});
afterAll(() => project.dispose(), SLOW_MS);

async function declare(clients: Clients | undefined): Promise<void> {
  const definition = parse(await readFile(join(project.folder, "cluster.yaml"), "utf8")) as object;
  await project.write("cluster.yaml", stringify({ ...definition, clients }));
}

const cdktf = (...args: string[]): Promise<string> => succeeds(project.cdktf([...args, "--no-color"]));
const deploy = (): Promise<string> => cdktf("deploy", "--auto-approve");

async function canWrite(client: string, key: string): Promise<boolean> {
  const { code, output } = await project.run(["etcdctl", "--client", client, "put", key, "1"]);
  if (code !== 0) expect(output).toMatch(/permission denied|authentication failed/);
  return code === 0;
}

async function users(): Promise<string[]> {
  const lines = (await succeeds(project.etcdctl(["user", "list"]))).trim().split("\n");
  return lines.filter((name) => !["root", "operator", "etcd-0"].includes(name));
}

describe("clients with cdktf deploy", { timeout: SLOW_MS }, () => {
  stopAfterFailure();

  test("first deploy: shows the client, gives it only its prefix, and leaves an empty plan", async () => {
    await declare(SHOP);
    expect(await deploy()).toMatch(/\+ shop += \{\s+\+ readWrite = \[\s+\+ "\/shop\/"/);
    expect([await canWrite("shop", "/shop/a"), await canWrite("shop", "/other/a")]).toEqual([true, false]);
    expect(await cdktf("diff")).toContain("No changes.");
  });

  test("a new entry: gets its files and its user, without a restart", async () => {
    const before = project.pids();
    await declare(BOTH);
    expect(await deploy()).toContain("client search: create its user");
    expect(await canWrite("search", "/search/a")).toBe(true);
    expect(project.pids()).toEqual(before);
  });

  test("a change by hand: makes the next deploy run, which reverts it", async () => {
    await succeeds(project.etcdctl(["role", "grant-permission", "cdktf-etcd:shop", "write", "/other/a"]));
    await succeeds(project.etcdctl(["user", "delete", "search"]));
    expect(await deploy()).toMatch(
      /~ trigger .*recreate the deleted user of search; take access from shop"[^]*client search: recreate its user/,
    );
    expect([await canWrite("search", "/search/a"), await canWrite("shop", "/other/a")]).toEqual([
      true,
      false,
    ]);
  });

  test("an edit that up has applied: is undone by a deploy of the old definition", async () => {
    await declare(SHOP);
    await project.succeeds("up", "--yes");
    expect(await users()).toEqual(["shop"]);
    await declare(BOTH);
    await deploy();
    expect(await canWrite("search", "/search/a")).toBe(true);
  });

  test("a deleted entry: loses its user as the plan showed, even if the file has changed since", async () => {
    await declare(SHOP);
    await cdktf("synth");
    const plan = await succeeds(project.shell(`${TERRAFORM} plan -no-color -out=saved`));
    expect(plan).toMatch(/- search += \{/);

    await declare({ search: BOTH.search, later: { root: true } });
    await succeeds(project.shell(`${TERRAFORM} apply -no-color saved`));
    expect(await users()).toEqual(["shop"]);
    expect([await canWrite("search", "/search/a"), await canWrite("shop", "/shop/a")]).toEqual([false, true]);
  });

  test("without the key: deletes nobody, and warns", async () => {
    await declare(undefined);
    expect(await deploy()).toContain("the definition has no key clients");
    expect(await users()).toEqual(["shop"]);
  });

  test("clients: {}: deletes all declared users, and leaves an empty plan", async () => {
    await declare({});
    expect(await deploy()).toContain("client shop: delete its user");
    expect(await users()).toEqual([]);
    expect(await cdktf("diff")).toContain("No changes.");
  });

  test("the limit: 500 clients with 80,000 random bytes get exactly their access", async () => {
    await declare(mostClients());
    expect(await deploy()).toContain("updated 500 clients");
    expect(await project.succeeds("verify", "--output", "json")).toContain("500 clients, and no other user");
    expect(await cdktf("diff")).toContain("No changes.");
  });
});
