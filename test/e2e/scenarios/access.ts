/** The rows of the table for which command applies `clients` and `auth`, and for both keys together. */
import { existsSync, mkdirSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect } from "vitest";
import { parse } from "yaml";
import type { Clients } from "../../../lib/cluster/definition-clients";
import { Application } from "../../support/load/application";
import type { Testbed } from "../../support/testbed";
import {
  APPLICATION,
  CART,
  declare,
  DENIED,
  fileOf,
  isEnabled,
  OK,
  ONE,
  PATRONI,
  run,
  SHOP,
  unwrapped,
  usersOf,
  withoutYes,
  write,
  writeWithPassword,
} from "./client-steps";
import type { Scenario } from "./scenario";

const OPEN = "authentication is not enabled, so every client can read and write all keys";

const caKeyOf = (bed: Testbed): string => fileOf(bed, "../client-ca.key");

const COMMANDS: readonly Scenario[] = [
  {
    title: "access: restarts and rotate-ca leave an open cluster open, and warn until up closes it",
    on: { local: "integration" },
    from: { members: ONE, auth: false },
    async run(bed) {
      await run(bed, "pki issue --client web");
      const application = new Application(bed.driver, "web");
      await bed.edit({ auth: undefined, clients: { web: APPLICATION } });

      for (const line of ["roll --all", `roll ${bed.driver.nameOf("a")}`, "pki rotate-ca"]) {
        const output = unwrapped(await run(bed, `${line} --yes`));
        expect(output).toContain(OPEN);
        expect(output).toContain("run `cdktf-etcd up`");
        expect(await isEnabled(bed)).toBe(false);
        await application.next("wrote", "saw");
      }
      expect(await bed.fails(["maintain"])).toContain(OPEN);
      expect(await usersOf(bed)).toEqual([""]);

      await bed.succeeds(withoutYes(bed));
      expect(await isEnabled(bed)).toBe(true);
      await application.next("wrote", "saw");
      expect(application.denials).toBe(0);

      await bed.edit({ auth: false, clients: undefined });
      expect(await run(bed, "roll --all --yes")).toContain("auth: false, but authentication is enabled");
      expect(await isEnabled(bed)).toBe(true);
    },
  },
  {
    title: "access: a cluster that roll --all creates ends closed, with its clients",
    on: { local: "integration" },
    from: { members: ONE, clients: { shop: SHOP } },
    isNew: true,
    async run(bed) {
      await run(bed, "roll --all");
      expect(await write(bed, "shop")).toBe(OK);
      expect(await write(bed, "shop", { key: "/cart/a" })).toContain(DENIED);
    },
  },
  {
    title: "access: a restore that enables authentication applies the clients, even if it is continued",
    on: { local: "integration" },
    from: { members: ONE, auth: false },
    async run(bed) {
      await bed.stopWriting();
      // With this user, the present ones stay.
      await bed.etcdctl("user add other --no-password");
      await run(bed, "backup take --call-timeout 60s");
      const restore = `restore --from ${(await bed.backups()).at(-1)} --yes`;
      await bed.edit({ auth: undefined, clients: { shop: SHOP } });

      await bed.interrupt(restore.split(" "), "SIGKILL", /: started/);
      expect(await run(bed, restore)).toMatch(/continuing the restore[^]*client shop: create its user/);
      expect(await write(bed, "shop")).toBe(OK);
      expect(await write(bed, "shop", { key: "/cart/a" })).toContain(DENIED);
    },
  },
];

const RESTORED_USERS: readonly Scenario[] = [
  {
    title: "access: the advice of a restore gives a user without a password its login back",
    on: { local: "integration" },
    from: { members: ONE },
    async run(bed) {
      await bed.stopWriting();
      await run(bed, "pki issue --client patroni --no-common-name");
      await bed.etcdctl("user add patroni --no-password");
      await run(bed, "backup take --call-timeout 60s");
      await bed.etcdctl("user delete patroni");

      const output = await run(bed, "restore --with-users --yes");
      const advice = /(patroni: \{.*)\n.* password of patroni in (\S+)\nand run `cdktf-etcd (.*)`/;
      const [, entry = "", file = "", remove = ""] = advice.exec(output) ?? expect.fail(output);
      writeFileSync(join(bed.driver.folder, file), "secret\n", { mode: 0o600 });
      await run(bed, remove);
      await declare(bed, parse(entry.replace("PREFIX", "patroni")) as Clients);
      expect(await writeWithPassword(bed, "patroni")).toBe(OK);
    },
  },
];

const AUTH_KEEP: readonly Scenario[] = [
  {
    title: "access: with auth: keep, clients are applied, and verify warns until authentication is on",
    on: { local: "integration" },
    from: { members: ONE, auth: "keep", clients: { shop: SHOP, patroni: PATRONI } },
    async run(bed) {
      expect(await isEnabled(bed)).toBe(false);
      expect(await usersOf(bed)).toEqual(["patroni", "shop", ""]);
      const report = unwrapped(await bed.fails(["verify", "--strict"]));
      expect(report).toMatch(RegExp(`${OPEN}.*set auth: true, and run \`cdktf-etcd up\``));

      // A checkout that lacks the password of an existing user passes.
      const [file, aside] = [fileOf(bed, "patroni.password"), join(bed.driver.folder, "password")];
      renameSync(file, aside);
      expect(unwrapped(await declare(bed, { cart: CART, patroni: PATRONI }))).toContain(OPEN);
      expect(await usersOf(bed)).toEqual(["cart", "patroni", ""]);
      renameSync(aside, file);

      await bed.edit({ auth: true });
      await bed.converges();
      expect(await write(bed, "cart")).toBe(OK);
      expect(await writeWithPassword(bed, "patroni")).toBe(OK);
      expect(await write(bed, "shop")).toContain(DENIED);
    },
  },
  {
    title: "access: the advice to set auth: keep works with clients, for up and for a restore",
    on: { local: "integration" },
    from: { members: ONE, clients: { shop: SHOP } },
    async run(bed) {
      await bed.stopWriting();
      await bed.shell(`etcdctl auth disable; etcdctl user delete root; etcdctl user add root:secret
        etcdctl user grant-role root root; etcdctl auth enable`);
      await run(bed, "backup take --call-timeout 60s");
      const restore = `restore --from ${(await bed.backups()).at(-1)} --with-users --yes`;

      await bed.edit({ clients: { cart: CART } });
      for (const args of [bed.up, restore.split(" ")]) {
        expect(await bed.refuses(args)).toMatch(/root has a password[^]*set auth: keep/);
      }

      await bed.edit({ auth: "keep" });
      for (const args of [bed.up, restore.split(" ")]) {
        await bed.succeeds(args);
        expect(await write(bed, "cart")).toBe(OK);
        expect(await write(bed, "shop")).toContain(DENIED);
      }
      await run(bed, "etcdctl --user root:secret get /cart/a");
    },
  },
];

const CERTIFICATES: readonly Scenario[] = [
  {
    title: "access: a new client that cannot get a certificate gets no user, and the rest is applied",
    on: { local: "integration" },
    from: { members: ONE, clients: { shop: SHOP, leaver: CART } },
    async run(bed) {
      const aside = join(bed.driver.folder, "client-ca.key");
      renameSync(caKeyOf(bed), aside);
      for (const file of ["shop.crt", "shop.key"]) rmSync(fileOf(bed, file));
      await bed.succeeds(bed.up);

      await bed.edit({ clients: { shop: { ...SHOP, read: ["/prices/"] }, cart: CART, patroni: PATRONI } });
      expect(await bed.fails(["up", "--dry-run"])).toContain("pki init");
      const output = unwrapped(await bed.fails(bed.up));
      expect(output).toMatch(/cart.crt not found.*Run cdktf-etcd pki init on a machine with the CA keys/);
      expect(output).not.toMatch(/copy the client's password|cannot test the login/i);
      expect(await usersOf(bed)).toEqual(["operator", "root", "shop", ""]);
      expect(await bed.etcdctl("role get cdktf-etcd:shop")).toContain("/prices/");

      renameSync(aside, caKeyOf(bed));
      await run(bed, "pki init");
      rmSync(caKeyOf(bed));
      await bed.converges();
      expect(await write(bed, "cart")).toBe(OK);
      expect(await writeWithPassword(bed, "patroni")).toBe(OK);
    },
  },
  {
    title: "access: a client whose certificate fails to be created gets no user",
    on: { local: "integration" },
    from: { members: ONE, clients: {} },
    async run(bed) {
      mkdirSync(fileOf(bed, "shop.key"));
      await bed.edit({ clients: { shop: SHOP } });
      expect(unwrapped(await bed.fails(bed.up))).toMatch(/✗ declared clients.*pki init/);
      expect(existsSync(fileOf(bed, "shop.crt"))).toBe(false);
      expect(await usersOf(bed)).not.toContain("shop");
    },
  },
];

export const ACCESS: readonly Scenario[] = [...COMMANDS, ...RESTORED_USERS, ...AUTH_KEEP, ...CERTIFICATES];
