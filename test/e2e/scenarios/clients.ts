/** The rows of the table for the key `clients`. */
import { existsSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { expect } from "vitest";
import { parse } from "yaml";
import type { Clients } from "../../../lib/cluster/definition-clients";
import { Application } from "../../support/load/application";
import type { Testbed } from "../../support/testbed";
import { WAIT } from "../../support/timeouts";
import type { Scenario } from "./scenario";
import { expectNoWatch, followWarning } from "./watches";

const ONE = ["a"] as const;
const THREE = ["a", "b", "c"] as const;

/** What {@link Application} needs. */
const APPLICATION = { readWrite: ["/application/"], read: ["*"] };
const SHOP = { readWrite: ["/shop/"] };
const CART = { readWrite: ["/cart/"] };
const PATRONI = { readWrite: ["/patroni/"], password: true };

const OK = "OK\n";
const DENIED = "permission denied";

const run = async (bed: Testbed, line: string): Promise<string> =>
  (await bed.succeeds(line.split(" "))).output;
const withoutYes = (bed: Testbed): string[] => bed.up.filter((word) => word !== "--yes");

/** Undoes the line breaks of a report. */
const unwrapped = (output: string): string => output.replace(/\s+/g, " ");

const fileOf = ({ driver }: Testbed, name: string): string => join(dirname(driver.tls.certFile), name);
const passwordOf = (bed: Testbed, name: string): string =>
  readFileSync(fileOf(bed, `${name}.password`), "utf8").trim();

const usersOf = async (bed: Testbed): Promise<string[]> => (await bed.etcdctl("user list")).split("\n");
const isEnabled = async (bed: Testbed): Promise<boolean> =>
  (await bed.etcdctl("auth status")).includes("Status: true");

/** Writes a key with a client's files, by default below its name. @returns the output of etcdctl, even if it fails */
function write(bed: Testbed, name: string, { key = `/${name}/a`, password = "" } = {}): Promise<string> {
  const files = fileOf(bed, name);
  const login = password === "" ? "" : `--user '${name}:${password}'`;
  return bed.shell(`etcdctl --cert '${files}.crt' --key '${files}.key' ${login} put ${key} 1 2>&1 || true`);
}

const writeWithPassword = (bed: Testbed, name: string): Promise<string> =>
  write(bed, name, { key: "/patroni/a", password: passwordOf(bed, name) });

/** Edits `clients`, and runs `up`. @returns the output */
async function declare(bed: Testbed, clients: Clients | undefined): Promise<string> {
  await bed.edit({ clients });
  return (await bed.succeeds(bed.up)).output;
}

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
      "clients: a user of grant is taken over without a denied request, deleted, and restored by an undo",
    on: { local: "drills", ssh: ["clients", 2], aws: "drills" },
    // This deletes the clients of an earlier row.
    from: { members: THREE, clients: {} },
    async run(bed) {
      await bed.edit({ clients: undefined });
      await run(bed, "pki issue --client orders");
      await run(bed, "grant orders --all-keys --read --write");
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
    on: { local: "drills" },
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
    on: { local: "drills", ssh: ["clients", 3] },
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
    on: { local: "drills" },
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
    on: { local: "drills" },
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
    on: { local: "drills" },
    from: { members: ONE },
    async run(bed) {
      await run(bed, "pki issue --client shop");
      await run(bed, "grant shop --prefix /shop/ --read --write");
      await run(bed, "grant shop --prefix /prices* --read");
      await run(bed, "grant admin --root");
      await run(bed, "pki issue --client patroni --no-common-name");
      await bed.shell("echo secret >password");
      await run(bed, "grant patroni --prefix /patroni/ --read --write --password-file password");
      await bed.etcdctl("user add idle --no-password");
      expect(await bed.fails("verify --checks full-access --strict".split(" "))).toContain("admin");

      const undeclared = "not in the definition: admin, idle, patroni and shop";
      expect(unwrapped(await declare(bed, {}))).toContain(undeclared);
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
    on: { local: "drills" },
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
    on: { local: "drills" },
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
    on: { local: "drills" },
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

const PASSWORDS: readonly Scenario[] = [
  {
    title: "clients: a wrong password blocks new access, but no revocation, and no repair of our own users",
    on: { local: "drills" },
    from: { members: ONE, clients: { patroni: { ...PATRONI, readWrite: ["/patroni/", "/old/"] } } },
    async run(bed) {
      const password = passwordOf(bed, "patroni");
      writeFileSync(fileOf(bed, "patroni.password"), "wrong\n");
      await bed.edit({ clients: { patroni: PATRONI } });
      expect(unwrapped(await bed.fails(bed.up))).toContain("does not log in");
      expect(await write(bed, "patroni", { key: "/old/a", password })).toContain(DENIED);

      await bed.etcdctl("user add admin:secret");
      await bed.etcdctl("user grant-role admin root");
      await bed.etcdctl("user revoke-role operator root");
      await bed.edit({ clients: { patroni: { ...PATRONI, read: ["/new/"] } } });
      expect(await bed.fails([...bed.up, "--user", "admin:secret"])).toContain(
        "granted the role root to operator",
      );
      expect(await bed.etcdctl("role get cdktf-etcd:patroni")).not.toContain("/new/");
    },
  },
  {
    title: "clients: a password is created once, and its file is needed only to create the user",
    on: { local: "drills" },
    from: { members: ONE, clients: { shop: SHOP } },
    async run(bed) {
      await bed.edit({ clients: { patroni: PATRONI, cart: CART } });
      await run(bed, "pki init");
      const [file, aside] = [fileOf(bed, "patroni.password"), join(bed.driver.folder, "password")];
      const password = passwordOf(bed, "patroni");
      expect(await bed.shell(`stat -c %a '${file}'`)).toBe("600\n");

      renameSync(file, aside);
      await bed.changesNothing(() => run(bed, "pki init"));
      const missing = unwrapped(await bed.refuses(bed.up));
      expect(missing).toMatch(
        /patroni.password not found, but its user needs it.*Copy the client's password/,
      );
      expect(await write(bed, "cart")).toBe(OK);
      expect(await write(bed, "shop")).toContain(DENIED);

      renameSync(aside, file);
      await bed.converges();
      expect(await write(bed, "patroni", { password })).toBe(OK);
      expect(await write(bed, "patroni")).not.toBe(OK);

      renameSync(file, aside);
      const { output } = await bed.changesNothing(() => bed.succeeds(bed.up));
      expect(unwrapped(output)).toContain("cannot test the login, because the password is not found");

      writeFileSync(file, "wrong\n", { mode: 0o600 });
      for (const args of [bed.up, ["verify"]]) {
        expect(unwrapped(await bed.refuses(args))).toMatch(/patroni.password does not log in/);
      }
      expect(await write(bed, "patroni", { password })).toBe(OK);

      // Neither a new certificate nor a new user gets a new password.
      renameSync(aside, file);
      await run(bed, "pki renew patroni");
      await declare(bed, {});
      await declare(bed, { patroni: PATRONI });
      expect(passwordOf(bed, "patroni")).toBe(password);
      expect(await write(bed, "patroni", { password })).toBe(OK);
      await run(bed, "verify --checks clients --strict");
    },
  },
  {
    title: "clients: a password that does not fit the certificate is refused, and a new name works",
    on: { local: "drills" },
    from: { members: ONE, clients: { shop: SHOP, patroni: PATRONI } },
    async run(bed) {
      const swapped = { shop: { ...SHOP, password: true }, patroni: { ...PATRONI, password: false } };
      await bed.edit({ clients: swapped });
      const status = await bed.etcdctl("auth status");
      for (const args of [["pki", "init"], bed.up]) {
        const output = unwrapped(await bed.refuses(args));
        expect(output).toMatch(/shop.crt has a common name.*under a new name, or remove password: true/);
        expect(output).toMatch(/patroni.crt has no common name.*under a new name, or set password: true/);
      }
      expect(await bed.etcdctl("auth status")).toBe(status);

      await bed.undo();
      await run(bed, "verify --checks clients --strict");

      await declare(bed, { shop2: swapped.shop, patroni2: swapped.patroni });
      expect(await write(bed, "shop2", { key: "/shop/a", password: passwordOf(bed, "shop2") })).toBe(OK);
      expect(await write(bed, "patroni2", { key: "/patroni/a" })).toBe(OK);
    },
  },
  {
    title: "clients: a password that does not fit the user is refused, and no certificate blocks the remedy",
    on: { local: "drills" },
    from: { members: ONE },
    async run(bed) {
      // The certificates of these users are on a different machine.
      await bed.shell("etcdctl user add shop --no-password; etcdctl user add patroni:secret");
      await bed.edit({
        clients: { shop: { ...SHOP, password: true }, patroni: { ...PATRONI, password: false } },
      });
      const status = await bed.etcdctl("auth status");
      const output = unwrapped(await bed.fails(bed.up));
      expect(output).toMatch(/client shop: its user has no password, and etcd cannot add one.*new name/);
      expect(output).toMatch(/client patroni: its user has a password, and etcd cannot remove it.*new name/);
      expect(await bed.etcdctl("auth status")).toBe(status);
      expect(output).toMatch(/or remove password: true.*or set password: true/);

      await bed.edit({ clients: { shop: SHOP, patroni: PATRONI } });
      const { output: taken } = await bed.succeeds(bed.up);
      expect(unwrapped(taken)).toContain("cannot test the login, because the password is not found");
      expect(await write(bed, "shop")).toBe(OK);
      expect(existsSync(fileOf(bed, "patroni.password")), "an invented password").toBe(false);

      writeFileSync(fileOf(bed, "patroni.password"), "secret\n", { mode: 0o600 });
      await bed.succeeds(bed.up);
      expect(await write(bed, "patroni", { password: "secret" })).toBe(OK);
    },
  },
];

/** Until authentication is enabled, any client can create users. */
const OPEN_CLUSTERS: readonly Scenario[] = [
  {
    title: "clients: an open cluster is closed, but not while a client has a problem",
    on: { local: "drills" },
    from: { members: ONE, auth: false },
    async run(bed) {
      await run(bed, "pki issue --client web");
      const application = new Application(bed.driver, "web");
      await application.next("wrote", "saw");
      await bed.etcdctl("user add patroni:chosen-by-a-client");

      await bed.edit({ auth: undefined, clients: { web: { ...APPLICATION, password: true } } });
      expect(unwrapped(await bed.fails(bed.up))).toMatch(/web.crt has a common name.*remove password: true/);
      expect(await isEnabled(bed)).toBe(false);

      await bed.edit({ clients: { web: APPLICATION, patroni: PATRONI } });
      writeFileSync(fileOf(bed, "patroni.password"), `${"x".repeat(73)}\n`, { mode: 0o600 });
      expect(unwrapped(await bed.fails(withoutYes(bed)))).toContain("longer than etcd's limit of 72 bytes");

      writeFileSync(fileOf(bed, "patroni.password"), "chosen-by-the-team\n");
      expect(await bed.fails(withoutYes(bed))).toContain("cannot ask for confirmation");
      const { output } = await bed.succeeds(bed.up);
      expect(output).toMatch(/set the password from its file[^]*enabled authentication/);
      expect(output).not.toContain("locked out");
      await application.next("wrote", "saw");
      expect(application.denials).toBe(0);
      expect(await writeWithPassword(bed, "patroni")).toBe(OK);
      expect(await write(bed, "patroni", { password: "chosen-by-a-client" })).toContain(
        "authentication failed",
      );
    },
  },
  {
    title: "clients: a new cluster keeps no password or role with which a client has taken a declared name",
    on: { local: "drills" },
    from: { members: ONE, clients: { shop: SHOP, patroni: PATRONI, standby: PATRONI } },
    isNew: true,
    async run(bed) {
      await bed.interrupt(withoutYes(bed), "SIGKILL", /: started/);
      await bed.etcdctl("user add standby --no-password");
      await bed.shell(`for user in shop patroni; do
        etcdctl user add $user:secret; etcdctl user grant-role $user root; done`);

      const { output } = await bed.succeeds(withoutYes(bed));
      expect(output).toMatch(/client shop: replace its user[^]*enabled authentication/);
      expect(await write(bed, "shop", { password: "secret" })).toContain("no password user");
      expect(await write(bed, "patroni", { password: "secret" })).toContain("authentication failed");

      expect(await write(bed, "shop")).toBe(OK);
      expect(await write(bed, "shop", { key: "/patroni/a" })).toContain(DENIED);
      for (const name of ["patroni", "standby"]) expect(await writeWithPassword(bed, name)).toBe(OK);
      await run(bed, "verify --checks clients,full-access --strict");
    },
  },
];

export const CLIENTS: readonly Scenario[] = [
  ...LIFE_CYCLE,
  ...AUDIT,
  ...OPEN_WATCHES,
  ...PASSWORDS,
  ...OPEN_CLUSTERS,
];
