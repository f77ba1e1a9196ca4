/** `clients` and `auth` with the user's own certificates. The tests share one cluster and run in this order. */
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { printed } from "../../support/aws/shared-steps";
import {
  COMMON_NAMES,
  commonNameOf,
  CompanyCertificates,
  MACHINE_FOLDER,
} from "../../support/company-certificates";
import { labProblem } from "../../support/lab/image/requirements";
import { etcdctl, hourlyBackup, refuses, RESTORE, up, UP } from "../../support/lab/ssh/expectations";
import { SshLab } from "../../support/lab/ssh/ssh-lab";
import { Application } from "../../support/load/application";
import { stopAfterFailure } from "../../support/stop-after-failure";
import { STEP_MS } from "../../support/timeouts";

const ONE = ["etcd01"];
const TWO = ["etcd01", "etcd02"];
const { operator: OPERATOR, apiserver: APISERVER, billing: BILLING } = COMMON_NAMES;
const WRITES = { readWrite: ["/application/"] };
const WRITES_AND_WATCHES = { ...WRITES, read: ["*"] };
const DOWNTIME = "--allow-downtime";

describe.skipIf(labProblem() !== undefined)("own certificates over SSH", { timeout: STEP_MS }, () => {
  stopAfterFailure();
  let lab: SshLab;
  let company: CompanyCertificates;

  const start = (name: keyof typeof COMMON_NAMES): Application =>
    new Application(
      {
        folder: lab.folder,
        tls: company.tls.operator,
        wrap: (words) => lab.host.namespace.command(words, lab.folder),
      },
      name,
    );

  /** Runs etcdctl on a machine, where it logs in with the member's certificate. */
  const asMember = (member: string, words: string): Promise<string> =>
    lab.on(member, `. /etc/profile.d/etcdctl.sh; etcdctl --command-timeout 60s ${words}`);

  async function expectUsers(members: readonly string[], ...clients: readonly string[]): Promise<void> {
    const users = (await asMember(members.at(-1)!, "user list")).split("\n");
    expect(users.toSorted()).toEqual(["root", OPERATOR, ...members.map(commonNameOf), ...clients].toSorted());
  }

  beforeAll(async () => {
    lab = await SshLab.create(TWO);
    company = await CompanyCertificates.create(lab.folder);
    for (const name of TWO) {
      await lab.on(name, 'groupadd --system etcd; mkdir "$1"', MACHINE_FOLDER);
      for (const { path, content } of await company.machineFiles(name, lab.address(name)))
        await lab.on(name, 'printf %s "$2" | install -m 0640 -g etcd /dev/stdin "$1"', path, content);
    }
    await lab.define({ members: ONE, tls: company.tls });
  }, STEP_MS);
  afterAll(() => lab?.dispose(), STEP_MS);

  test("up: refuses a new cluster without clients or auth, and shows both ways", async () => {
    expect(await refuses(lab, UP, ONE)).toMatch(
      /needs clients or auth[^]*add: clients: [^]*add: auth: false/,
    );
    await lab.define({ clients: { [APISERVER]: WRITES_AND_WATCHES } });
  });

  test("up: refuses a CA file of the peers that also has the clients' root", async () => {
    const { client, peer } = company.tls;
    const caFile = `${MACHINE_FOLDER}/all-cas.crt`;
    await lab.on("etcd01", 'cat "$1" "$2" >"$3"', peer.caFile, client.caFile, caFile);
    await lab.define({ tls: { ...company.tls, peer: { ...peer, caFile } } });
    expect(await refuses(lab, UP, ONE)).toContain("tls.peer.caFile accepts the clients' CA");
    await lab.define({ tls: company.tls });
  });

  test("up: refuses other common names than those of tls.client.commonName, and then creates a closed cluster", async () => {
    const output = await refuses(lab, UP, ONE);
    expect(output).toContain("etcd01 has etcd01.corp.example");

    const application = start("apiserver");
    const [, commonName = ""] = /set tls\.client\.commonName: "(.+)"/.exec(output) ?? expect.fail(output);
    await lab.define({ tls: { ...company.tls, client: { ...company.tls.client, commonName } } });
    expect(await up(lab, DOWNTIME)).toMatch(/enabled authentication[^]*cluster prod over SSH is healthy/);
    await expectUsers(ONE, APISERVER);
    await application.next("wrote", "saw");
    expect(application.denials).toBe(0);
  });

  test("up: leaves a certificate without a user no access, even through the HTTP gateway", async () => {
    await start("stranger").next("write denied", "watch denied");

    const { caFile, certFile, keyFile } = company.filesOf("stranger");
    const post = `curl -sS -o /dev/null -w '%{http_code}' --cacert "$1" --cert "$2" --key "$3" -d '{"key":"AA=="}' "$4"`;
    const url = `${lab.endpoint("etcd01")}/v3/kv/range`;
    expect((await lab.shell(post, caFile, certFile, keyFile, url)).output).toBe("404");
  });

  test("up: adds, narrows and deletes an entry, and ends the watches that have lost their access", async () => {
    const [apiserver, billing] = [start("apiserver"), start("billing")];
    await billing.next("write denied", "watch denied");
    await lab.define({ clients: { [APISERVER]: WRITES_AND_WATCHES, [BILLING]: WRITES_AND_WATCHES } });
    await up(lab);
    await Promise.all([apiserver.next("wrote", "saw"), billing.next("wrote", "saw")]);

    await lab.define({ clients: { [APISERVER]: WRITES } });
    expect(await up(lab, DOWNTIME)).toContain("restarting etcd01 to end open watches");
    await Promise.all([
      apiserver.next("wrote", "watch denied"),
      billing.next("write denied", "watch denied"),
    ]);
    await expectUsers(ONE, APISERVER);
  });

  test("restore: brings back a deleted key from the hourly backup, and the cluster stays closed", async () => {
    const [apiserver, stranger] = [start("apiserver"), start("stranger")];
    await asMember("etcd01", "put greeting hello");
    await hourlyBackup(lab, ONE);
    await asMember("etcd01", "del greeting");

    expect(await lab.succeeds(...RESTORE)).toContain("cluster prod over SSH is healthy");
    expect(await etcdctl(lab, "get", "greeting"), "lost write").toBe("greeting\nhello\n");
    await Promise.all([apiserver.next("wrote"), stranger.next("write denied")]);
  });

  test("up: creates and deletes the user of a member under its common name", async () => {
    await lab.define({ members: TWO });
    await up(lab, DOWNTIME);
    await expectUsers(TWO, APISERVER);

    await lab.define({ members: ONE });
    await up(lab, DOWNTIME);
    await expectUsers(ONE, APISERVER);
  });

  test("restore --from FILE: ends closed on an empty machine, with the users of its member and of clients", async () => {
    await lab.succeeds("backup", "get", "--to", "backup.db.gz");
    await lab.succeeds("down", "--yes", "--delete-data");

    await lab.define({ members: ["etcd02"], clients: { [BILLING]: WRITES_AND_WATCHES } });
    const [apiserver, billing] = [start("apiserver"), start("billing")];
    const output = await lab.succeeds(...RESTORE, "--from", "./backup.db.gz");
    expect(output).toContain("cluster prod over SSH is healthy");
    await Promise.all([apiserver.next("write denied"), billing.next("wrote", "saw")]);
    expect(await asMember("etcd02", "get greeting"), "lost write").toBe("greeting\nhello");

    // Only the user knows that the administrator etcd01.corp.example was a member.
    await lab.succeeds(...printed(/(?<=removed member, run:\n.*cdktf-etcd ).+/, output).split(" "));
    await expectUsers(["etcd02"], BILLING);
  });
});
