/** The rows of the table for the key `auth`. */
import { expect } from "vitest";
import { TRAITS } from "../../../lib/cluster/traits";
import type { Testbed } from "../../support/testbed";
import { WAIT } from "../../support/timeouts";
import type { Scenario } from "./scenario";

const run = async (bed: Testbed, line: string): Promise<string> =>
  (await bed.succeeds(line.split(" "))).output;
const isEnabled = async (bed: Testbed): Promise<boolean> =>
  (await bed.etcdctl("auth status")).includes("Status: true");
const withoutYes = (bed: Testbed): string[] => bed.up.filter((word) => word !== "--yes");

/** The failure of the check for an open cluster whose definition does not set `auth`. */
const IS_OPEN = /✗ authentication setting[^]*grant[^]*auth:\s+true[^]*auth:\s+false/;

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
      const [, grant = ""] = /run: cdktf-etcd (grant .*)/.exec(denied) ?? expect.fail(denied);
      await run(bed, grant.replace("PREFIX", "/batch/"));

      await run(bed, "etcdctl --client batch put /batch/a 1");
      for (const line of ["put /shop/a 1", "snapshot save stolen.db", "user grant-role batch root"]) {
        expect(await bed.fails(`etcdctl --client batch ${line}`.split(" "))).toContain("permission denied");
      }
    },
  },
  ...(
    [
      [undefined, /: started/, "integration"],
      [true, /granted the role root/, "integration"],
      [undefined, /granted the role root/, "drills"],
      [true, /: started/, "drills"],
    ] as const
  ).map(([auth, moment, tier]): Scenario => ({
    title: `auth ${auth ?? "not set"}: up finishes a first run that was killed at ${moment}, without a question`,
    on: { local: tier },
    from: { members: ["a"], auth },
    isNew: true,
    async run(bed) {
      await bed.interrupt(withoutYes(bed), "SIGKILL", moment);
      await expect.poll(async () => (await bed.run(["status"])).code, WAIT).toBe(0);
      expect(await bed.fails(["verify"])).toContain("✗ authentication setting");
      expect(await isEnabled(bed)).toBe(false);

      // Without a quorum, the plan cannot read the users.
      if (tier === "drills") await run(bed, "down");
      await bed.succeeds(withoutYes(bed));
      expect(await isEnabled(bed)).toBe(true);
    },
  })),
  {
    title: "auth: the check of a first deploy enables it, even if it fails because a member is late",
    on: { local: "integration" },
    from: { members: ["a", "b", "c"], auth: true },
    isNew: true,
    async run(bed) {
      await run(bed, "pki init");
      await run(bed, "pki issue --client batch");
      await bed.interrupt(withoutYes(bed), "SIGKILL", new RegExp(`${bed.driver.nameOf("c")}: started`));
      await expect.poll(async () => (await bed.run(["status"])).code, WAIT).toBe(0);
      await bed.driver.damage("c", "true");
      await expect.poll(async () => (await bed.run(["status"])).output, WAIT).toMatch(/ leader /);

      // Its checks write keys, after which the certificate would count as a sign of use.
      await bed.fails("verify --post-deploy --wait 1s".split(" "));
      expect(await isEnabled(bed)).toBe(true);
      await bed.succeeds(withoutYes(bed));
    },
  },
  {
    title: "auth not set: a key, a user, a password or a certificate each keeps up from enabling it",
    on: { local: "drills" },
    from: { members: ["a"], auth: false },
    isNew: true,
    async run(bed) {
      await bed.succeeds(bed.up);
      await bed.edit({ auth: undefined });
      const signsOfUse = [
        ["etcdctl put /cdktf-etcd/verify0 1", "etcdctl del /cdktf-etcd/verify0"],
        ["etcdctl user add shop --no-password", "etcdctl user delete shop"],
        ["etcdctl user add root:secret", "etcdctl user delete root"],
        ["touch pki/e2e.local/clients/shop.key", "rm pki/e2e.local/clients/shop.key"],
      ] as const;
      for (const [use, undo] of signsOfUse) {
        await bed.shell(use);
        expect(await bed.fails(bed.up), use).toMatch(IS_OPEN);
        await bed.shell(undo);
      }

      // A killed `verify` leaves such a key.
      await bed.etcdctl("put /cdktf-etcd/verify/left 1");
      expect((await bed.plan()).work).toEqual(["enable authentication"]);
      await bed.succeeds(withoutYes(bed));
      expect(await isEnabled(bed)).toBe(true);
    },
  },
  {
    title: "auth not set: commands do their work in an open cluster, lock nobody out, and fail at the check",
    on: { local: "integration", ssh: ["one member", 7] },
    from: { members: ["a"], auth: false },
    async run(bed) {
      const write = "etcdctl --client web put /web/a 1";
      await bed.stopWriting();
      await run(bed, "pki issue --client web");
      await bed.edit({ auth: undefined });

      await bed.driver.damage("a", "true");
      expect(await bed.fails(bed.up)).toMatch(IS_OPEN);
      await run(bed, write);
      await run(bed, "backup take --call-timeout 60s");
      // An earlier row may have restored, and then `restore` does not choose a backup itself.
      const backup = (await bed.backups()).at(-1)!;
      expect(await bed.fails(["restore", "--from", backup, "--yes"])).toMatch(
        /restored cluster[^]*auth: true/,
      );
      await run(bed, write);

      expect(await run(bed, "pki rotate-ca --yes --allow-downtime")).toContain("step 1 of 3 is done");
      expect(await run(bed, "pki rotate-ca --yes --allow-downtime")).toContain("step 2 of 3 is done");
      await run(bed, write);

      // The advice has two ways out.
      expect(await bed.fails(["verify"])).toMatch(IS_OPEN);
      await bed.edit({ auth: false });
      await run(bed, "verify --checks auth-setting --strict");
      await run(bed, "grant web --prefix /web/ --read --write");
      await bed.edit({ auth: true });
      await bed.succeeds(bed.up);
      await run(bed, write);
      expect(await isEnabled(bed)).toBe(true);
    },
  },
];

export const AUTHENTICATION: readonly Scenario[] = [
  ...BY_DEFAULT,
  {
    title: "auth: a new cluster has authentication, and a gateway without permissions",
    on: { local: "drills", ssh: ["three members", 1] },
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
      await bed.shell("echo secret >password");
      await run(bed, "grant patroni --prefix /service/db/ --read --write --password-file password");
      await run(bed, "backup take --call-timeout 60s");
      const backup = (await bed.backups()).at(-1);
      await bed.edit({ auth: true });
      expect(await bed.fails(["verify"])).toContain("the definition has auth: true");
      expect(await bed.refuses(withoutYes(bed))).toMatch(/will be locked out: shop;[^]*cannot ask/);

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
      await run(bed, "grant shop --prefix /shop/ --read --write");
      const restored = await run(bed, `restore --from ${backup} --with-users --yes`);
      expect(restored).toMatch(/members start with it[^]*will be locked out: shop\n/);
      expect(restored).not.toContain("turned off");
      const write = "etcdctl --client shop put /shop/a 1";
      expect(await bed.fails(write.split(" "))).toContain("permission denied");
      await bed.follow(restored);
      await run(bed, write);
    },
  },
  {
    title: "auth: shows a user that was created after the plan",
    on: { local: "drills" },
    from: { members: ["a", "b", "c"], auth: false },
    async run(bed) {
      await bed.edit({ auth: true });
      // Where the target asks, `during` holds the command at its question.
      const roll = ["roll", "--all", ...(TRAITS[bed.driver.target].asks ? [] : ["--yes"])];
      const output = await bed.during(roll, () => bed.etcdctl("user add intruder:secret"));
      expect(output).toMatch(/keep their access[^]*intruder +none[^]*enabled authentication/);
    },
  },
  {
    title: "auth: after the loss of pki/, a member's certificate is enough to replace the CAs",
    on: { local: "drills" },
    from: { members: ["a", "b", "c"], auth: false },
    async run(bed) {
      await bed.stopWriting();
      await bed.edit({ auth: true });
      await bed.succeeds(bed.up);
      const member = bed.driver.nameOf("a");
      if (!TRAITS[bed.driver.target].hasMemberUsers) await run(bed, `grant ${member} --root`);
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
    on: { local: "drills" },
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
