/** The rows of the table for the passwords of `clients`, and for users that existed before their entries. */
import { existsSync, renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect } from "vitest";
import { Application } from "../../support/load/application";
import type { Scenario } from "./scenario";
import {
  ONE,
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
  passwordOf,
  isEnabled,
  write,
  writeWithPassword,
  declare,
} from "./client-steps";

const PASSWORDS: readonly Scenario[] = [
  {
    title: "clients: a wrong password blocks new access, but no revocation, and no repair of our own users",
    on: { local: "integration" },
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
    on: { local: "integration" },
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
    on: { local: "integration" },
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
    on: { local: "integration" },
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
    on: { local: "integration" },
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
    on: { local: "integration" },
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

export const CLIENT_LOGINS: readonly Scenario[] = [...PASSWORDS, ...OPEN_CLUSTERS];
