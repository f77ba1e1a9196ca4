/**
 * `clients` and `auth` with the user's own certificates, through `cdktf deploy`. Each group shares one booted member,
 * and runs in this order.
 */
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import type { Clients } from "../../../lib/cluster/definition-clients";
import { DEPLOY, printed } from "../../support/aws/shared-steps";
import {
  COMMON_NAMES,
  commonNameOf,
  CompanyCertificates,
  MEMBER_COMMON_NAME,
} from "../../support/company-certificates";
import { hourlyBackup } from "../../support/lab/backups";
import { Lab } from "../../support/lab/lab";
import { Terminal } from "../../support/lab/terminal";
import { Application } from "../../support/load/application";
import { stopAfterFailure } from "../../support/stop-after-failure";
import { STEP_MS } from "../../support/timeouts";
import { planOf } from "./support/plan";
import { etcdctl, IN_LAB, setKey, shell } from "./support/shared-lab";

const HEALTHY = "cluster shop on AWS is healthy";
const { operator: OPERATOR, apiserver: APISERVER, billing: BILLING } = COMMON_NAMES;
const WRITES_AND_WATCHES = { readWrite: ["/application/"], read: ["*"] };
const ADMINISTRATORS = ["root", OPERATOR, commonNameOf("etcd-0")];

let lab: Lab;
let terminal: Terminal;
let company: CompanyCertificates;

async function createLab(): Promise<void> {
  lab = await Lab.create({ base: { name: "shop", target: "aws", members: 1 } });
  terminal = new Terminal(lab);
  company = await CompanyCertificates.create(lab.project.folder);

  const { tls } = company;
  const files = await company.machineFiles("etcd-0", new URL(lab.cluster.members[0]!.clientUrl).hostname);
  await setKey(lab, ["tls"], tls);
  // EC2's user data has no room for all six files.
  const cas = files.filter(({ path }) => [tls.client.caFile, tls.peer.caFile].includes(path));
  await setKey(lab, ["aws", "cloudInit"], { write_files: cas });
  lab.imageFiles.push(...files.filter((file) => !cas.includes(file)));
}

const declare = (clients: Clients): Promise<void> => setKey(lab, ["clients"], clients);
const setCommonName = (commonName: string): Promise<void> =>
  setKey(lab, ["tls"], { ...company.tls, client: { ...company.tls.client, commonName } });
const deploy = (): Promise<string> => terminal.succeeds(`${DEPLOY} --no-color`);
const refusedDeploy = (): Promise<string> => terminal.fails(`${DEPLOY} --no-color`);

const start = (name: keyof typeof COMMON_NAMES): Application =>
  new Application({ folder: lab.project.folder, tls: company.tls.operator, wrap: lab.inVpc }, name);

async function expectUsers(...clients: readonly string[]): Promise<void> {
  const users = (await etcdctl(lab, "user list")).split("\n");
  expect(users.toSorted()).toEqual([...ADMINISTRATORS, ...clients].toSorted());
}

/** Returns the HTTP status of a request to the gateway. */
function gatewayStatus(): Promise<string> {
  const tls = '--cacert "$ETCDCTL_CACERT" --cert "$ETCDCTL_CERT" --key "$ETCDCTL_KEY"';
  const request = `-d '{"key":"AA=="}' "$ETCDCTL_ENDPOINTS/v3/kv/range"`;
  return shell(lab, "etcd-0", `curl -sS -o /dev/null -w '%{http_code}' ${tls} ${request}`);
}

async function expectEmptyPlan(): Promise<void> {
  const { actions, errors } = await planOf(lab.project.terraform, await lab.project.synth());
  expect([...actions, ...errors]).toEqual([]);
}

describe("a new cluster with own certificates", IN_LAB, () => {
  stopAfterFailure();
  beforeAll(createLab, STEP_MS);
  afterAll(() => lab?.dispose(), STEP_MS);

  test("cdktf deploy: creates nothing without clients or auth, and shows both ways", async () => {
    const output = await refusedDeploy();
    expect(output).toContain("clients: { COMMON-NAME: { readWrite: [/PREFIX/] } }");
    expect(output).toContain("add: auth: false");
    expect(await lab.project.readBack()).toMatchObject({ instances: [], volumes: [], buckets: [] });
  });

  test("cdktf deploy: with clients, ends closed, and without the HTTP gateway", async () => {
    await declare({ [APISERVER]: WRITES_AND_WATCHES });
    await setCommonName(MEMBER_COMMON_NAME);
    const application = start("apiserver");
    expect(await deploy()).toContain(HEALTHY);

    await Promise.all([
      application.next("wrote", "saw"),
      start("stranger").next("write denied", "watch denied"),
    ]);
    expect(application.denials).toBe(0);
    await expectUsers(APISERVER);
    expect(await gatewayStatus()).toBe("404");
    await expectEmptyPlan();
  });

  test("cdktf deploy: adds, narrows and deletes an entry, and names the command that ends its watch", async () => {
    const [apiserver, billing] = [start("apiserver"), start("billing")];
    await billing.next("write denied", "watch denied");
    await declare({ [APISERVER]: WRITES_AND_WATCHES, [BILLING]: WRITES_AND_WATCHES });
    await deploy();
    await billing.next("wrote", "saw");

    await declare({ [APISERVER]: WRITES_AND_WATCHES, [BILLING]: { read: ["*"] } });
    await deploy();
    await billing.next("write denied", "saw");

    await declare({ [APISERVER]: WRITES_AND_WATCHES });
    const output = await deploy();
    await expectUsers(APISERVER);
    await terminal.succeeds(`${printed(/cdktf-etcd roll --allow-downtime/, output)} --yes`);
    await Promise.all([apiserver.next("wrote", "saw"), billing.next("write denied", "watch denied")]);
  });

  test("restore: brings back a deleted key from the hourly backup, and the cluster stays closed", async () => {
    const [apiserver, stranger] = [start("apiserver"), start("stranger")];
    await etcdctl(lab, "put greeting hello");
    const backup = await hourlyBackup(lab);
    await etcdctl(lab, "del greeting");

    expect(await terminal.succeeds(`cdktf-etcd restore --yes --from ${backup}`)).toContain(HEALTHY);
    expect(await etcdctl(lab, "get greeting --print-value-only"), "lost write").toBe("hello");
    await Promise.all([apiserver.next("wrote", "saw"), stranger.next("write denied")]);
    await expectUsers(APISERVER);
  });
});

describe("an open cluster with own certificates", IN_LAB, () => {
  stopAfterFailure();
  beforeAll(createLab, STEP_MS);
  afterAll(() => lab?.dispose(), STEP_MS);

  test("cdktf deploy: creates it with auth: false, and leaves it open with a warning without that key", async () => {
    await setKey(lab, ["auth"], false);
    await deploy();
    await lab.project.shell("sed -i '/^auth:/d' cluster.yaml");

    expect(await deploy()).toMatch(/authentication is not enabled/);
    await start("stranger").next("wrote", "saw");
    expect(await gatewayStatus()).toBe("200");
  });

  test("cdktf deploy: after clients is added, creates no user until tls.client.commonName fits", async () => {
    await declare({ [APISERVER]: WRITES_AND_WATCHES });
    const output = await refusedDeploy();
    expect(output).toContain("etcd-0 has etcd-0.corp.example");
    expect(await etcdctl(lab, "user list")).toBe("");
    await setCommonName(printed(/(?<=set tls\.client\.commonName: ")[^"]+/, output));
  });

  test("cdktf deploy: names roll, which asks, and then closes the cluster", async () => {
    const [apiserver, stranger] = [start("apiserver"), start("stranger")];
    const roll = printed(/(?<=to review and enable it, run `)[^`]+/, await refusedDeploy());
    await stranger.next("wrote", "saw");

    const downtime = printed(/--allow-downtime/, await terminal.fails(roll));
    const question = await terminal.fails(`${roll} ${downtime}`);
    expect(question).toMatch(/turn off the HTTP gateway[^]*will be locked out[^]*--yes/);
    expect(await gatewayStatus()).toBe("200");

    expect(await terminal.succeeds(`${roll} ${downtime} --yes`)).toContain("enabled authentication");
    await Promise.all([apiserver.next("wrote", "saw"), stranger.next("write denied", "watch denied")]);
    expect(apiserver.denials).toBe(0);
    expect(await gatewayStatus()).toBe("404");
    await expectUsers(APISERVER);

    expect(await deploy()).toContain(HEALTHY);
    await expectEmptyPlan();
  });
});
