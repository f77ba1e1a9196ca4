/** The rows of the table for the key `auth`. */
import { expect } from "vitest";
import { TRAITS } from "../../../lib/cluster/traits";
import type { Testbed } from "../../support/testbed";
import type { Scenario } from "./scenario";

const run = async (bed: Testbed, line: string): Promise<string> =>
  (await bed.succeeds(line.split(" "))).output;
const isEnabled = async (bed: Testbed): Promise<boolean> =>
  (await bed.etcdctl("auth status")).includes("Status: true");
const withoutYes = (bed: Testbed): string[] => bed.up.filter((word) => word !== "--yes");

export const AUTHENTICATION: readonly Scenario[] = [
  {
    title: "auth: a new cluster has authentication, and a gateway without permissions",
    on: { local: "drills", ssh: ["three members", 1] },
    from: { members: ["a", "b", "c"], auth: true },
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
      await bed.edit({ auth: undefined });
      await bed.etcdctl(`user delete ${driver.nameOf("a")}`);
      expect(await run(bed, "verify --checks full-access")).toMatch(/no member user[^]*Run `cdktf-etcd up/);
      await bed.succeeds(bed.up);
      expect(await bed.etcdctl(`user get ${driver.nameOf("a")}`)).toContain("Roles: root");
    },
  },
  {
    title: "auth: asks on a running cluster, refuses an application's user, and is on after a restore",
    on: { local: "integration", ssh: ["one member", 6] },
    from: { members: ["a"] },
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
      await bed.etcdctl(`user add ${name}:secret`);
      const refusal = await bed.refuses(bed.up);
      expect(refusal).toContain(`${name} has a password`);
      expect(await isEnabled(bed)).toBe(false);
      await bed.follow(refusal);
      expect(await isEnabled(bed)).toBe(true);
      await bed.expectAsDefined();

      await bed.stopWriting();
      await run(bed, "grant shop --prefix /shop/ --read --write");
      const restored = await run(bed, `restore --from ${backup} --yes`);
      expect(restored).toMatch(/will be locked out: shop\n[^]*enabled authentication/);
      expect(restored).not.toContain("turned off");
      const write = "etcdctl --client shop put /shop/a 1";
      expect(await bed.fails(write.split(" "))).toContain("permission denied");
      await bed.follow(restored);
      await run(bed, write);
    },
  },
  {
    title: "auth: a restore that was killed continues, and names a user that was created meanwhile",
    on: { local: "drills" },
    from: { members: ["a"] },
    async run(bed) {
      await bed.stopWriting();
      await run(bed, "backup take --call-timeout 60s");
      await bed.edit({ auth: true });
      await bed.interrupt(["restore", "--yes"], "SIGKILL", /granted the role root/);
      await bed.etcdctl("user add intruder:secret");
      expect(await run(bed, "restore --yes")).toMatch(/continuing[^]*a client changed user intruder before/);
      expect(await isEnabled(bed)).toBe(true);
    },
  },
  {
    title: "auth: a restore finishes and then fails if a client got the role root meanwhile",
    on: { local: "drills" },
    from: { members: ["a"] },
    async run(bed) {
      await bed.stopWriting();
      await run(bed, "grant shop --prefix /shop/ --read");
      await run(bed, "backup take --call-timeout 60s");
      await bed.edit({ auth: true });
      await bed.interrupt(["restore", "--yes"], "SIGKILL", /granted the role root/);
      await run(bed, "etcdctl user add -- -intruder:secret");
      for (const name of ["-intruder", "shop"]) await run(bed, `etcdctl user grant-role -- ${name} root`);
      for (const line of ["delete root", "add root:secret"]) await bed.etcdctl(`user ${line}`);
      const output = await bed.fails(["restore", "--yes"]);
      expect(output).toMatch(
        /restored cluster[^]*root as -intruder and shop; .* root has a password\n +do not restore again/,
      );
      expect(await isEnabled(bed)).toBe(true);
      await bed.follow(output);
      await run(bed, "verify --checks full-access --strict");
      await bed.succeeds(bed.up);
    },
  },
  {
    title: "auth: shows a user that was created after the plan",
    on: { local: "drills" },
    from: { members: ["a", "b", "c"] },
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
    from: { members: ["a", "b", "c"] },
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
    title: "auth: continues after a kill, stays on without the line, and is turned off after a question",
    on: { local: "drills" },
    from: { members: ["a"] },
    async run(bed) {
      await bed.edit({ auth: true });
      await bed.interrupt(bed.up, "SIGKILL", /granted the role root/);
      expect(await isEnabled(bed)).toBe(false);
      await bed.succeeds(bed.up);
      await bed.undo();
      await bed.succeeds(bed.up);
      await bed.edit({ auth: false });
      expect(await bed.refuses(withoutYes(bed))).toMatch(/disable authentication[^]*cannot ask/);
      expect(await isEnabled(bed)).toBe(true);
      await bed.converges();
      expect(await isEnabled(bed)).toBe(false);
    },
  },
];
