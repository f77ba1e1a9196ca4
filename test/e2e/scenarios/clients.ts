/** The rows of the table for the key `clients`. */
import { writeFileSync } from "node:fs";
import { expect } from "vitest";
import { parse } from "yaml";
import type { Clients } from "../../../lib/cluster/definition-clients";
import { Application } from "../../support/load/application";
import { WAIT } from "../../support/timeouts";
import type { Scenario } from "./scenario";
import { expectNoWatch, followWarning } from "./watches";
import {
  ONE,
  THREE,
  APPLICATION,
  SHOP,
  CART,
  PATRONI,
  OK,
  DENIED,
  run,
  withoutYes,
  unwrapped,
  fileOf,
  usersOf,
  write,
  writeWithPassword,
  declare,
} from "./client-steps";

const LIFE_CYCLE: readonly Scenario[] = [
  {
    title: "clients: an application works from the first up, until its entry is deleted with consent",
    on: { local: "integration", ssh: ["clients", 1] },
    from: { members: ONE, clients: { web: APPLICATION, patroni: PATRONI } },
    isNew: true,
    async run(bed) {
      await run(bed, "pki init");
      const application = new Application(bed.driver, "web");
      const { output } = await bed.succeeds(bed.up);
      expect(output).toMatch(/client web: create its user[^]*updated 2 clients[^]*enabled authentication/);
      await application.next("wrote", "saw");
      expect(application.denials).toBe(0);
      expect(await write(bed, "web", { key: "/patroni/a" })).toContain(DENIED);
      expect(await writeWithPassword(bed, "patroni")).toBe(OK);

      const [files, status] = [bed.pki(), await bed.etcdctl("auth status")];
      await bed.edit({ clients: { patroni: PATRONI } });
      expect(await bed.refuses(withoutYes(bed))).toMatch(/client web: delete its user[^]*cannot ask/);
      expect(await bed.etcdctl("auth status")).toBe(status);

      await bed.succeeds(bed.up);
      await application.next("write denied");
      await expectNoWatch(bed, application);
      expect(bed.pki()).toEqual(files);
    },
  },
  {
    title:
      "clients: a user of etcdctl is taken over without a denied request, deleted, and restored by an undo",
    on: { local: "integration", ssh: ["clients", 2], aws: "drills" },
    // This deletes the clients of an earlier row.
    from: { members: THREE, clients: {} },
    async run(bed) {
      await bed.edit({ clients: undefined });
      await run(bed, "pki issue --client orders");
      await bed.addUser("orders", { readWrite: [""] });
      const application = new Application(bed.driver, "orders");
      await application.next("wrote", "saw");

      const output = await declare(bed, { orders: APPLICATION });
      expect(output).toMatch(/client orders: take over its user, which was created by hand; revoke write/);
      await application.next("wrote", "saw");
      expect({ denials: application.denials, watches: application.watches }).toEqual({
        denials: 0,
        watches: 1,
      });
      expect(await write(bed, "orders")).toContain(DENIED);

      const status = await bed.etcdctl("auth status");
      const unchanged = await bed.changesNothing(() => bed.succeeds(withoutYes(bed)));
      expect(unchanged.output).not.toContain("client orders");
      expect(await bed.etcdctl("auth status")).toBe(status);

      const files = bed.pki();
      await followWarning(bed, await declare(bed, {}));
      await expectNoWatch(bed, application);
      expect(await bed.etcdctl("role list")).not.toContain("orders");

      await bed.undo();
      await bed.converges();
      await application.next("wrote", "saw");
      expect(bed.pki()).toEqual(files);

      // The next row may not know the key.
      await application.stop();
      await declare(bed, {});
      await bed.edit({ clients: undefined });
    },
  },
  {
    title: "clients: only up and the plain roll apply them, and recreate a deleted user only with consent",
    on: { local: "integration" },
    from: { members: THREE, clients: { shop: SHOP, cart: CART } },
    async run(bed) {
      await bed.stopWriting();
      await bed.etcdctl("user delete shop");
      const recreate = "client shop: recreate its user, which was deleted";
      expect(await bed.refuses(withoutYes(bed))).toMatch(RegExp(`${recreate}[^]*cannot ask`));

      await bed.edit({ clients: { shop: SHOP } });
      const status = await bed.etcdctl("auth status");
      const expectReported = async (output: string): Promise<void> => {
        expect(unwrapped(output)).toContain(`not applied: ${recreate}`);
        expect(unwrapped(output)).toContain("not applied: client cart: delete its user");
        expect(unwrapped(output)).toContain("To apply the definition, run `cdktf-etcd up`");
        expect(await bed.etcdctl("auth status")).toBe(status);
      };
      for (const line of ["roll --all", `roll ${bed.driver.nameOf("b")}`, "pki rotate-ca"]) {
        await expectReported(await run(bed, `${line} --yes`));
      }
      for (const command of ["maintain", "verify"]) await expectReported(await bed.fails([command]));

      expect(await run(bed, "roll --yes")).toContain("updated 2 clients");
      expect(await write(bed, "shop")).toBe(OK);
      expect(await write(bed, "cart")).toContain(DENIED);
      await run(bed, "verify --checks clients --strict");
    },
  },
  {
    title: "clients: a restore applies them only if it brings back the backup's users",
    on: { local: "integration", ssh: ["clients", 3] },
    from: { members: THREE, clients: { shop: SHOP, leaver: { readWrite: ["/leaver/"] } } },
    async run(bed) {
      await bed.stopWriting();
      await bed.etcdctl("user add stranger --no-password");
      const backups: string[] = [];
      for (const value of [1, 2]) {
        await bed.etcdctl(`put colour ${value}`);
        await run(bed, "backup take --call-timeout 60s");
        backups.push((await bed.backups()).at(-1)!);
      }
      await declare(bed, { shop: SHOP });
      await bed.edit({ clients: { cart: CART } });

      const kept = await run(bed, `restore --from ${backups[0]} --yes`);
      expect(unwrapped(kept)).toContain("not applied: client cart: create its user");
      expect(await usersOf(bed)).not.toContain("cart");
      expect(await write(bed, "shop")).toBe(OK);
      expect(await write(bed, "leaver")).toContain(DENIED);

      const replaced = await run(bed, `restore --from ${backups[1]} --with-users --yes`);
      expect(replaced).toMatch(/client leaver: delete its user[^]*updated 3 clients/);
      expect(replaced).toContain("the users of deleted entries are deleted: leaver and shop\n");
      expect(replaced).toContain("were not declared, so they get their access back: stranger\n");
      expect(replaced).not.toContain("locked out");
      await bed.etcdctl("user delete stranger");
      expect(await write(bed, "cart")).toBe(OK);
      for (const name of ["shop", "leaver"]) expect(await write(bed, name)).toContain(DENIED);
      await run(bed, "verify --checks clients --strict");
    },
  },
  {
    title: "clients: up finishes a run that was killed among the changes, even after the edit was undone",
    on: { local: "integration" },
    from: { members: ONE, clients: { shop: SHOP } },
    async run(bed) {
      const names = Array.from({ length: 150 }, (_, index) => `app-${index}`);
      const many = Object.fromEntries(names.map((name) => [name, { readWrite: [`/${name}/`] }]));
      const applications = async (list: string): Promise<number> =>
        (await bed.etcdctl(`${list} list`)).match(/app-/g)?.length ?? 0;
      const killAmongChanges = async (): Promise<void> => {
        await bed.edit({ clients: many });
        await bed.killAfter(bed.up, bed.shell("until etcdctl user get app-0; do :; done 2>&1"));
        expect(await applications("user")).toBeLessThan(names.length);
        // Deletions come first.
        expect(await write(bed, "shop")).toContain(DENIED);
      };

      await killAmongChanges();
      await bed.undo();
      await bed.converges();
      expect([await applications("user"), await applications("role")]).toEqual([0, 0]);
      expect(await write(bed, "shop")).toBe(OK);

      // A user that the killed run has not created is not one that was deleted by hand.
      await killAmongChanges();
      await bed.succeeds(withoutYes(bed));
      await bed.expectAsDefined();
      expect(await applications("user")).toBe(names.length);
      for (const name of ["app-0", "app-149"]) expect(await write(bed, name)).toBe(OK);
    },
  },
  {
    title: "clients: neither a problem nor a question that cannot be asked keeps a member stopped",
    on: { local: "integration" },
    from: { members: THREE, clients: { shop: SHOP, patroni: PATRONI } },
    async run(bed) {
      /** Stops one member, and then all. Without a quorum, the plan cannot read the users. */
      const expectStartsAndFails = async (reason: RegExp): Promise<void> => {
        for (const stop of [() => bed.driver.damage("c", "true"), () => run(bed, "down")]) {
          await stop();
          expect(unwrapped(await bed.fails(withoutYes(bed)))).toMatch(reason);
          expect(await bed.driver.countProcesses()).toBe(THREE.length);
          await expect.poll(() => write(bed, "shop"), WAIT).toBe(OK);
        }
      };

      await bed.edit({ clients: { shop: { ...SHOP, password: true }, patroni: PATRONI } });
      await expectStartsAndFails(/client shop: \S+ has a common name/);

      await bed.edit({ clients: { patroni: PATRONI } });
      await expectStartsAndFails(/client shop: delete its user.*cannot ask/);
      await bed.converges();
      expect(await write(bed, "shop")).toContain(DENIED);
    },
  },
];

const AUDIT: readonly Scenario[] = [
  {
    title: "clients: verify prints the existing users as entries that pass, and up only warns about them",
    on: { local: "integration" },
    from: { members: ONE },
    async run(bed) {
      await run(bed, "pki issue --client shop");
      await bed.addUser("shop", { readWrite: ["/shop/"], read: ["/prices"] });
      await bed.addUser("admin", { root: true });
      await run(bed, "pki issue --client patroni --no-common-name");
      await bed.addUser("patroni", { readWrite: ["/patroni/"], password: "secret" });
      await bed.etcdctl("user add idle --no-password");
      expect(await bed.fails("verify --checks full-access --strict".split(" "))).toContain("admin");

      const undeclared = "not in the definition: admin, idle, patroni and shop";
      expect(unwrapped(await declare(bed, {}))).toContain(undeclared);
      expect(await write(bed, "shop")).toBe(OK);
      expect(await write(bed, "patroni", { password: "secret" })).toBe(OK);
      expect(await bed.fails(["maintain"])).toContain(undeclared);
      const report = await bed.fails(["verify"]);
      const [yaml] = /^clients:\n(^ {2}[\w#].*\n)+/m.exec(report) ?? expect.fail(report);
      const { clients } = parse(yaml) as { clients: Clients };
      expect(clients).toEqual({
        admin: { root: true },
        patroni: PATRONI,
        shop: { ...SHOP, read: ["/prices*"] },
      });

      // These entries take no access away, so they need no consent.
      await bed.edit({ clients });
      const { output } = await bed.succeeds(withoutYes(bed));
      expect(await write(bed, "patroni", { password: "secret" })).toBe(OK);
      const [, remove = ""] =
        /run `cdktf-etcd (etcdctl [^`]*idle)`/.exec(unwrapped(output)) ?? expect.fail(output);
      await run(bed, remove);

      expect(unwrapped(await run(bed, "verify"))).toMatch(/password is not found: \S+patroni.password/);
      writeFileSync(fileOf(bed, "patroni.password"), "secret\n", { mode: 0o600 });
      await run(bed, "verify --checks clients,full-access --strict");
    },
  },
  {
    title: "clients: without the key, nobody is deleted, and verify warns until the users are gone",
    on: { local: "integration" },
    from: { members: ONE, clients: { shop: SHOP } },
    async run(bed) {
      const status = await bed.etcdctl("auth status");
      await declare(bed, undefined);
      expect(await bed.etcdctl("auth status")).toBe(status);
      expect(await write(bed, "shop")).toBe(OK);
      expect(unwrapped(await run(bed, "verify"))).toMatch(/keep their access: shop .*set `clients: \{\}`/);
      await bed.fails("verify --checks clients --strict".split(" "));

      await declare(bed, {});
      expect(await write(bed, "shop")).toContain(DENIED);
      await bed.edit({ clients: undefined });
      expect(await run(bed, "verify")).not.toContain("shop");
    },
  },
];

const OPEN_WATCHES: readonly Scenario[] = [
  {
    title: "clients: a user that is recreated with less access loses its old watch",
    on: { local: "integration" },
    from: { members: ONE, clients: { web: APPLICATION } },
    async run(bed) {
      const application = new Application(bed.driver, "web");
      await application.next("saw");
      await bed.etcdctl("user delete web");

      expect(await declare(bed, { web: SHOP })).toMatch(/recreate its user.*revoke .*read on all keys/);
      await expectNoWatch(bed, application);
    },
  },
  {
    title: "clients: a deleted entry loses its watch, even if the database is full",
    on: { local: "integration" },
    from: { members: ONE, settings: { quotaBackendBytes: "2MiB" }, clients: { web: APPLICATION } },
    async run(bed) {
      await bed.stopWriting();
      const application = new Application(bed.driver, "web");
      await application.next("saw");
      await bed.shell("while head -c 500000 /dev/zero | base64 | etcdctl put large; do :; done");

      await bed.edit({ clients: {} });
      // Its check fails, because the database is still full.
      expect(await bed.fails("up --yes --timeout 10s".split(" "))).toContain("to end open watches");
      await application.next("watch denied");
    },
  },
];

export const CLIENTS: readonly Scenario[] = [...LIFE_CYCLE, ...AUDIT, ...OPEN_WATCHES];
