/** The key `clients` through Terraform, on a booted machine. The tests share one member, and run in this order. */
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import type { Clients } from "../../../lib/cluster/definition-clients";
import { DEPLOY } from "../../support/aws/shared-steps";
import { Lab } from "../../support/lab/lab";
import { Terminal } from "../../support/lab/terminal";
import { mostClients } from "../../support/most-clients";
import { stopAfterFailure } from "../../support/stop-after-failure";
import { STEP_MS } from "../../support/timeouts";
import { BASE, BILLING, clientUsers, pending, SEARCH } from "./support/clients";
import { IN_LAB, setKey } from "./support/shared-lab";

let lab: Lab;
let terminal: Terminal;

const deploy = (): Promise<string> => terminal.succeeds(`${DEPLOY} --no-color`);

describe("clients in cluster.yaml", IN_LAB, () => {
  const declare = (clients: Clients): Promise<void> => setKey(lab, ["clients"], clients);

  stopAfterFailure();
  beforeAll(async () => {
    lab = await Lab.create({ base: BASE });
    terminal = new Terminal(lab);
  }, STEP_MS);
  afterAll(() => lab?.dispose(), STEP_MS);

  test("cdktf deploy: restores the access after up has applied an edit that is then undone", async () => {
    await declare({ ...SEARCH, ...BILLING });
    await terminal.succeeds("cdktf-etcd pki init");
    await deploy();

    await declare(SEARCH);
    expect(await terminal.succeeds("cdktf-etcd up --yes")).toContain("client billing: delete its user");
    expect(await clientUsers(lab)).toEqual(["search"]);

    await declare({ ...SEARCH, ...BILLING });
    await deploy();
    await terminal.succeeds("cdktf-etcd etcdctl --client billing put /billing/a 1");
  });

  test("cdktf deploy: with clients: {}, deletes all declared users, and leaves an empty plan", async () => {
    await declare({});
    await deploy();
    expect(await clientUsers(lab)).toEqual([]);
    expect(await pending(lab)).toEqual([]);
  });

  test("cdktf deploy: gives 500 clients with 80,000 random bytes exactly their access", async () => {
    await declare(mostClients());
    expect(await deploy()).toContain("updated 500 clients");
    const report = await terminal.succeeds("cdktf-etcd verify --output json");
    expect(report).toContain("500 clients, and no other user");
    expect(await pending(lab)).toEqual([]);
  });
});
