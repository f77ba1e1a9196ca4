/** The rows of the table for the key `auth`. */
import { expect } from "vitest";
import { parse } from "yaml";
import { EXIT } from "../../../lib/cli/exit-codes";
import type { Clients } from "../../../lib/cluster/definition-clients";
import { TRAITS } from "../../../lib/cluster/traits";
import { IS_NEW_VARIABLE } from "../../../lib/terraform/deploy-variables";
import { CLI } from "../../support/cli";
import type { Testbed } from "../../support/testbed";
import { WAIT } from "../../support/timeouts";
import type { Scenario } from "./scenario";

const run = async (bed: Testbed, line: string): Promise<string> =>
  (await bed.succeeds(line.split(" "))).output;
const isEnabled = async (bed: Testbed): Promise<boolean> =>
  (await bed.etcdctl("auth status")).includes("Status: true");
const withoutYes = (bed: Testbed): string[] => bed.up.filter((word) => word !== "--yes");

const DECLARE_THEM = "to keep them, declare them in clients, and run `cdktf-etcd up`";

/** A definition without `auth`, and a first deploy. */
const BY_DEFAULT: readonly Scenario[] = [
  {
    title:
      "auth: an application reaches only its own keys, even if its certificate is older than the cluster",
    on: { local: "integration" },
    from: { members: ["a"] },
    isNew: true,
    async run(bed) {
      await run(bed, "pki init");
      await run(bed, "pki issue --client batch");
      await bed.succeeds(withoutYes(bed));
      const denied = await bed.fails("etcdctl --client batch put /batch/a 1".split(" "));
      const [, entry = ""] =
        /in clients, write `(.*?)`, and run `cdktf-etcd up`/.exec(denied) ?? expect.fail(denied);
      await bed.edit({ clients: parse(entry.replace("PREFIX", "batch")) as Clients });
      await bed.succeeds(withoutYes(bed));

      await run(bed, "etcdctl --client batch put /batch/a 1");
      for (const line of ["put /shop/a 1", "snapshot save stolen.db", "user grant-role batch root"]) {
        expect(await bed.fails(`etcdctl --client batch ${line}`.split(" "))).toContain("permission denied");
      }
    },
  },
  ...([/: started/, /granted the role root/] as const).map((moment): Scenario => ({
    title: `auth: up finishes a first run that was killed at ${moment}, without a question`,
    on: { local: "integration" },
    from: { members: ["a"] },
    isNew: true,
    async run(bed) {
      await bed.interrupt(withoutYes(bed), "SIGKILL", moment);
      await expect.poll(async () => (await bed.run(["status"])).code, WAIT).toBe(0);
      expect(await bed.fails(["verify"])).toContain("✗ authentication setting");
      expect(await isEnabled(bed)).toBe(false);

      // Without a quorum, the plan cannot read the users.
      if (moment.source.includes("granted")) await run(bed, "down");
      await bed.succeeds(withoutYes(bed));
      expect(await isEnabled(bed)).toBe(true);
    },
  })),
  {
    title: "auth: a new cluster ends closed, even if its first run was killed, and a client has taken root",
    on: { local: "integration" },
    from: { members: ["a"] },
    isNew: true,
    async run(bed) {
      await run(bed, "pki init");
      await run(bed, "pki issue --client batch");
      await bed.interrupt(withoutYes(bed), "SIGKILL", /: started/);
      for (const line of ["put /batch/a 1", "user add root:secret", "user add intruder:secret"])
        await bed.etcdctl(line);

      const { output } = await bed.succeeds(withoutYes(bed));
      expect(output).toMatch(/root is replaced[^]*intruder +none[^]*enabled authentication/);
      expect(await bed.fails("etcdctl --user root:secret get /batch/a".split(" "))).toContain(
        "no password user",
      );
    },
  },
  {
    title: "auth: the check of a first deploy enables it, even if it fails because a member is late",
    on: { local: "integration" },
    from: { members: ["a", "b", "c"] },
    isNew: true,
    async run(bed) {
      await run(bed, "pki init");
      await run(bed, "pki issue --client batch");
      await bed.interrupt(withoutYes(bed), "SIGKILL", new RegExp(`${bed.driver.nameOf("c")}: started`));
      await expect.poll(async () => (await bed.run(["status"])).code, WAIT).toBe(0);
      await bed.driver.damage("c", "true");
      await expect.poll(async () => (await bed.run(["status"])).output, WAIT).toMatch(/ leader /);

      const check = [process.execPath, ...CLI, ..."verify --post-deploy --wait 1s".split(" ")];
      const { code } = await bed.driver.start(["env", `${IS_NEW_VARIABLE}=true`, ...check]).result;
      expect(code).toBe(EXIT.unhealthy);
      expect(await isEnabled(bed)).toBe(true);
      await bed.succeeds(withoutYes(bed));
    },
  },
  {
    title:
      "auth not set: up asks in an open cluster only for a user, or an application that would be locked out",
    on: { local: "integration", ssh: ["one member", 7] },
    from: { members: ["a"], auth: false },
    async run(bed) {
      // An earlier row may have left applications.
      await bed.shell(`for file in $(ls pki/*/clients/* | grep -v /operator); do rm $file; done
        for user in $(etcdctl user list); do etcdctl user delete $user; done`);
      await bed.edit({ auth: undefined });
      expect(await bed.fails(["verify"])).toMatch(
        /✗ authentication setting[^]*in\s+clients[^]*auth:\s+false/,
      );

      await bed.etcdctl("user add shop --no-password");
      expect(await bed.refuses(withoutYes(bed))).toMatch(/shop +none[^]*cannot ask/);
      await bed.etcdctl("user delete shop");

      await run(bed, "pki issue --client web");
      expect(await bed.refuses(withoutYes(bed))).toMatch(/will be locked out: web;[^]*cannot ask/);
      // A local cluster that has lost its record is not new.
      await bed.shell("rm -f .cdktf-etcd/*/cluster.json");
      expect(await bed.refuses(withoutYes(bed))).toContain(`will be locked out: web; ${DECLARE_THEM}`);
      await run(bed, "etcdctl --client web put /web/a 1");

      // The advice of `verify` has two ways out.
      await bed.edit({ auth: false });
      await run(bed, "verify --checks auth-setting --strict");
      await bed.undo();
      await bed.edit({ clients: { web: { readWrite: ["/web/"] } } });
      await bed.succeeds(withoutYes(bed));
      expect(await isEnabled(bed)).toBe(true);
      await run(bed, "etcdctl --client web put /web/a 2");
      await bed.expectAsDefined();
    },
  },
  {
    title: "auth not set: restore creates a closed cluster from a snapshot without authentication",
    on: { local: "integration" },
    from: { members: ["a"], auth: false },
    async run(bed) {
      await bed.stopWriting();
      await bed.etcdctl("snapshot save open.db");
      await run(bed, "down --yes --delete-data");
      await bed.edit({ auth: undefined });
      await run(bed, "restore --from open.db --yes");
      expect(await isEnabled(bed)).toBe(true);
    },
  },
];

export const AUTHENTICATION: readonly Scenario[] = [
  ...BY_DEFAULT,
  {
    title: "auth: a new cluster has authentication, and a gateway without permissions",
    on: { local: "integration", ssh: ["three members", 1] },
    from: { members: ["a", "b", "c"] },
    isNew: true,
    async run(bed) {
      expect(await bed.converges()).toContain("enabled authentication");
      const { driver } = bed;
      const members = TRAITS[driver.target].hasMemberUsers ? (["a", "b", "c"] as const) : [];
      expect((await bed.etcdctl("user list")).trim().split("\n")).toEqual([
        ...members.map((one) => driver.nameOf(one)),
        "operator",
        "root",
      ]);
      const report = await run(bed, "verify --checks gateway-access --call-timeout 60s --output json");
      expect(report.match(/rejects requests without a password/g)).toHaveLength(3);
      await run(bed, "pki issue --client patroni --no-common-name");
      if (members.length === 0) return;

      // Members also need their users if authentication was enabled by hand.
      await bed.edit({ auth: "keep" });
      await bed.etcdctl(`user delete ${driver.nameOf("a")}`);
      await run(bed, "backup take --call-timeout 60s");
      expect(await run(bed, "verify --checks full-access")).toMatch(/no member user[^]*Run `cdktf-etcd up/);
      await bed.succeeds(bed.up);
      expect(await bed.etcdctl(`user get ${driver.nameOf("a")}`)).toContain("Roles: root");

      await bed.edit({ auth: undefined });
      await run(bed, "restore --yes");
      expect(await bed.etcdctl(`user get ${driver.nameOf("a")}`)).toContain("Roles: root");
    },
  },
  {
    title: "auth: asks on a running cluster, refuses an application's user, and is on after a restore",
    on: { local: "integration", ssh: ["one member", 6] },
    from: { members: ["a"], auth: false },
    async run(bed) {
      await run(bed, "pki issue --client shop");
      await run(bed, "pki issue --client patroni --no-common-name");
      await bed.addUser("patroni", { readWrite: ["/service/db/"], password: "secret" });
      await run(bed, "backup take --call-timeout 60s");
      const backup = (await bed.backups()).at(-1);
      await bed.edit({ auth: true });
      expect(await bed.fails(["verify"])).toContain("✗ authentication setting");
      expect(await bed.refuses(withoutYes(bed))).toMatch(
        RegExp(`will be locked out: shop; ${DECLARE_THEM}[^]*cannot ask`),
      );

      const name = TRAITS[bed.driver.target].hasMemberUsers ? bed.driver.nameOf("a") : "operator";
      // An earlier row may have left this user.
      await bed.run(["etcdctl", "user", "delete", name]);
      await bed.etcdctl(`user add ${name}:secret`);
      const refusal = await bed.refuses(bed.up);
      expect(refusal).toContain(`${name} has a password`);
      expect(await isEnabled(bed)).toBe(false);
      await bed.follow(refusal);
      expect(await isEnabled(bed)).toBe(true);
      await bed.expectAsDefined();

      await bed.stopWriting();
      await bed.addUser("shop", { readWrite: ["/shop/"] });
      const restored = await run(bed, `restore --from ${backup} --with-users --yes`);
      expect(restored).toMatch(/members start with it[^]*will be locked out: shop\n/);
      expect(restored).not.toContain("turned off");
      const write = "etcdctl --client shop put /shop/a 1";
      expect(await bed.fails(write.split(" "))).toContain("permission denied");

      const [yaml] = /^ +clients:\n( {4,}\w.*\n)+/m.exec(restored) ?? expect.fail(restored);
      await bed.edit(parse(yaml) as { clients: Clients });
      await bed.succeeds(bed.up);
      await run(bed, write);

      // The next row expects no declared client.
      await bed.etcdctl("role delete cdktf-etcd:shop");
    },
  },
  {
    title: "auth: shows a user that was created after the plan, and only then downloads a second snapshot",
    on: { local: "integration" },
    from: { members: ["a", "b", "c"], auth: false },
    async run(bed) {
      // Only downloads of at least 1 MB are announced.
      await bed.shell("for key in a b; do head -c 750000 /dev/zero | base64 | etcdctl put /large/$key; done");
      await bed.addUser("shop", { read: ["/shop/"] });
      // The setting restarts the members between the plan and the change of the users.
      await bed.edit({ auth: true, settings: { snapshotCount: 5000 } });
      // Where the target asks, `during` holds the command at its question.
      const roll = ["roll", ...(TRAITS[bed.driver.target].asks ? [] : ["--yes"])];
      const output = await bed.during(roll, () => bed.etcdctl("user add intruder:secret"));
      expect(output).toMatch(
        /have the permissions below[^]*intruder +none[^]*set the password of intruder[^]*enabled authentication/,
      );
      expect(output.match(/receiving a snapshot/g)).toHaveLength(2);

      await bed.etcdctl("auth disable");
      expect((await bed.succeeds(bed.up)).output.match(/receiving a snapshot/g)).toHaveLength(1);
      expect(await isEnabled(bed)).toBe(true);
    },
  },
  {
    title: "auth: after the loss of pki/, a member's certificate is enough to replace the CAs",
    on: { local: "integration" },
    from: { members: ["a", "b", "c"], auth: false },
    async run(bed) {
      await bed.stopWriting();
      await bed.edit({ auth: true });
      await bed.succeeds(bed.up);
      const member = bed.driver.nameOf("a");
      if (!TRAITS[bed.driver.target].hasMemberUsers) await bed.addUser(member, { root: true });
      await bed.shell(
        `cd pki/*/ && rm *-ca.key && for kind in crt key; do cp members/${member}/server.$kind clients/operator.$kind; done`,
      );
      await bed.succeeds(bed.up);
      for (const step of [1, 2, 3])
        expect(await run(bed, "pki rotate-ca --yes")).toContain(`step ${step} of 3 is done`);
      await bed.expectAsDefined();
    },
  },
  {
    title:
      "auth: continues after a kill, stays on with keep or without the line, and is turned off after a question",
    on: { local: "integration" },
    from: { members: ["a"], auth: false },
    async run(bed) {
      await bed.edit({ auth: true });
      await bed.interrupt(bed.up, "SIGKILL", /granted the role root/);
      expect(await isEnabled(bed)).toBe(false);
      await bed.succeeds(bed.up);
      for (const auth of ["keep", undefined] as const) {
        await bed.edit({ auth });
        await bed.succeeds(bed.up);
      }
      await bed.edit({ auth: false });
      expect(await bed.refuses(withoutYes(bed))).toMatch(/disable authentication[^]*cannot ask/);
      expect(await isEnabled(bed)).toBe(true);
      await bed.converges();
      expect(await isEnabled(bed)).toBe(false);
    },
  },
];
