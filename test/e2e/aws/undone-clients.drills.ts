/**
 * After a command has applied an edit of `clients`, undoing the edit must give a plan that applies it. Each group
 * shares one booted member, and runs in this order. Each test starts after a successful deploy.
 */
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import type { Clients } from "../../../lib/cluster/definition-clients";
import { useOwnStack } from "../../support/aws/aws-project";
import { DEPLOY } from "../../support/aws/shared-steps";
import { Lab } from "../../support/lab/lab";
import { Terminal } from "../../support/lab/terminal";
import { stopAfterFailure } from "../../support/stop-after-failure";
import { STEP_MS } from "../../support/timeouts";
import { BASE, BILLING, cli, clientUsers, pending, SEARCH, writeApp } from "./support/clients";
import { etcdctl, IN_LAB, setKey } from "./support/shared-lab";

let lab: Lab;
let terminal: Terminal;

const deploy = (): Promise<string> => terminal.succeeds(`${DEPLOY} --no-color`);

describe("clients with auth: keep in cluster.yaml", IN_LAB, () => {
  const declare = (clients: Clients): Promise<void> => setKey(lab, ["clients"], clients);

  stopAfterFailure();
  beforeAll(async () => {
    lab = await Lab.create({ base: { ...BASE, auth: "keep", clients: { ...SEARCH, ...BILLING } } });
    terminal = new Terminal(lab);
  }, STEP_MS);
  afterAll(() => lab?.dispose(), STEP_MS);

  test("cdktf deploy: creates the users, and warns that authentication is off", async () => {
    await terminal.succeeds("cdktf-etcd pki init");
    expect(await deploy()).toContain("authentication is not enabled");
    expect(await clientUsers(lab)).toEqual(["billing", "search"]);
    expect(await etcdctl(lab, "auth status")).toContain("Authentication Status: false");
    expect(await pending(lab)).toEqual([]);
  });

  test.each(["restore --with-users", "up"])(
    "cdktf deploy: undoes an edit that %s has applied",
    async (command) => {
      await terminal.succeeds("cdktf-etcd backup take");
      await declare(SEARCH);
      await terminal.succeeds(`cdktf-etcd ${command} --yes`);
      expect(await clientUsers(lab)).toEqual(["search"]);

      await declare({ ...SEARCH, ...BILLING });
      await deploy();
      expect(await clientUsers(lab)).toEqual(["billing", "search"]);
      expect(await pending(lab)).toEqual([]);
    },
  );
});

describe("clients with grantClient in an own stack", IN_LAB, () => {
  /** Synthesizes a stack with two IAM roles, one of which may download the files of the client `search`. */
  async function synth(clients: Clients, granted: "blue" | "green" = "blue"): Promise<void> {
    await writeApp(
      lab,
      clients,
      `const { IamRole } = require("@cdktf/provider-aws/lib/iam-role");
       const Statement = [{ Effect: "Allow", Principal: { Service: "ec2.amazonaws.com" }, Action: "sts:AssumeRole" }];
       const assumeRolePolicy = JSON.stringify({ Version: "2012-10-17", Statement });
       const [blue, green] = ["blue", "green"].map((name) => new IamRole(stack, name, { name, assumeRolePolicy }));
       etcd.grantClient("search", ${granted});`,
    );
    await terminal.succeeds("node main.js");
  }

  stopAfterFailure();
  beforeAll(async () => {
    lab = await Lab.create({ base: BASE });
    terminal = new Terminal(lab, "package");
    await useOwnStack(lab.project);
    await synth({ ...SEARCH, ...BILLING });
    await terminal.succeeds(cli("pki init"));
    await deploy();
  }, STEP_MS);
  afterAll(() => lab?.dispose(), STEP_MS);

  async function expectUndone(): Promise<void> {
    await synth({ ...SEARCH, ...BILLING });
    await deploy();
    expect(await clientUsers(lab)).toEqual(["billing", "search"]);
    expect(await pending(lab)).toEqual([]);
  }

  test("cdktf deploy: undoes an edit that roll has applied with a plan that omits the check", async () => {
    // The policy of the new role waits for the check, so roll leaves out both.
    await synth(SEARCH, "green");
    const output = await terminal.succeeds(cli("roll --yes"));
    expect(output).toMatch(/left for the next `npx cdktf deploy`[^]*updated 1 client/);
    expect(await clientUsers(lab)).toEqual(["search"]);
    await expectUndone();
  });

  test("cdktf deploy: undoes an edit that restore --with-users has applied", async () => {
    await terminal.succeeds(cli("backup take"));
    await synth(SEARCH);
    await terminal.succeeds(cli("restore --with-users --yes"));
    expect(await clientUsers(lab)).toEqual(["search"]);
    await expectUndone();
  });
});
