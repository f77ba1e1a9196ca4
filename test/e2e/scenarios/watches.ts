/** The rows of the table for applications that are already running when their access ends. */
import { setTimeout as sleep } from "node:timers/promises";
import fc from "fast-check";
import { expect } from "vitest";
import { WATCH_MARK } from "../../../lib/access/watch-mark";
import { TRIGGER_VARIABLE } from "../../../lib/terraform/deploy-variables";
import { CLI } from "../../support/cli";
import { Application } from "../../support/load/application";
import { succeeds } from "../../support/succeeds";
import type { Testbed } from "../../support/testbed";
import { APPLICATION } from "./client-steps";
import type { Scenario } from "./scenario";

const WARNING = "open watches may still have access";
const RESTART_OR_WARNING = /with open watches|to end open watches|open watches (of|may still)/;
const KILLS = 6;

const run = async (bed: Testbed, line: string): Promise<string> =>
  (await bed.succeeds(line.split(" "))).output;
const hasMark = async (bed: Testbed): Promise<boolean> => (await bed.etcdctl(`get ${WATCH_MARK}`)) !== "";

/** Runs the command that the warning about open watches names, if the output has one. @returns its output */
export async function followWarning(bed: Testbed, output: string): Promise<string> {
  const [, command] = /To end them,\s+run\s+`cdktf-etcd (roll[^`]*)`/.exec(output) ?? [];
  return command === undefined ? "" : run(bed, `${command} --yes --timeout ${bed.driver.timeout}`);
}

/** Checks that the application has no watch left, and that nothing warns about one. */
export async function expectNoWatch(bed: Testbed, application: Application): Promise<void> {
  // The application only opens a watch when the previous one has ended.
  await application.next("watch denied");
  await bed.etcdctl("put /billing/secret 1");
  await application.next("watch denied");
  expect(application.seen).not.toContain("/billing/secret");
  expect(await hasMark(bed)).toBe(false);
}

/** Starts an application with a certificate, but without a user, before its cluster exists. */
export async function startEarly(bed: Testbed): Promise<Application> {
  await run(bed, "pki init");
  await run(bed, "pki issue --client early");
  return new Application(bed.driver, "early");
}

/** Leaves the mark for open watches, as the advice of `verify` does after a change with etcdctl. */
const leaveMark = (bed: Testbed): Promise<string> => bed.etcdctl(`put ${WATCH_MARK} must-end`);

/**
 * Starts an application that may read all keys, and revokes that with etcdctl, because `up` would also end its watch.
 *
 * @returns the warning of `grant` too
 */
export async function revokeWhileWatching(bed: Testbed, name: string): Promise<[Application, string]> {
  await run(bed, `pki issue --client ${name}`);
  await bed.addUser(name, { readWrite: [""] });
  const application = new Application(bed.driver, name);
  await application.next("saw");

  await bed.etcdctl(`role grant-permission ${name} write '' --prefix`);
  await leaveMark(bed);
  const output = await run(bed, "grant");
  expect(output).toContain(WARNING);
  return [application, output];
}

export const WATCHES: readonly Scenario[] = [
  {
    title: "watches: a new cluster ends closed, although an application has written and watched",
    on: { local: "integration", ssh: ["new cluster", 1] },
    from: { members: ["a", "b", "c"] },
    isNew: true,
    async run(bed) {
      const application = await startEarly(bed);
      const output = await bed.pausedAt(bed.up, /granted the role root/, () =>
        application.next("wrote", "saw"),
      );
      expect(output).toContain(`restarting ${bed.driver.nameOf("a")} to end open watches`);
      expect(output).not.toContain(WARNING);
      await application.next("write denied");
      await expectNoWatch(bed, application);
    },
  },
  {
    title:
      "watches: a revocation warns until roll has restarted the member with the watch, and only that one",
    on: { local: "integration", ssh: ["new cluster", 2] },
    from: { members: ["a", "b", "c"] },
    async run(bed) {
      const [application, revoked] = await revokeWhileWatching(bed, "reader");
      expect(await bed.fails("verify --strict --checks open-watches".split(" "))).toContain(WARNING);
      const { steps, work } = await bed.changesNothing(() => bed.plan());
      expect({ steps, work }).toEqual({
        steps: [],
        work: [expect.stringMatching(`watches.*: ${bed.driver.nameOf("a")}$`)],
      });

      await followWarning(bed, revoked);
      await expectNoWatch(bed, application);
      await application.next("wrote");
      await bed.expectAsDefined();

      // Without a watch, the mark costs no restart.
      await leaveMark(bed);
      await bed.changesNothing(() => bed.succeeds(bed.up));
      expect(await hasMark(bed)).toBe(false);
    },
  },
  {
    title:
      "watches: up does not restart a member again that it has restarted or started since the revocation",
    on: { local: "integration" },
    from: { members: ["a", "b", "c"] },
    async run(bed) {
      const allowed = new Application(bed.driver, "operator");
      const [application] = await revokeWhileWatching(bed, "reader");
      await bed.edit({ settings: { maxTxnOps: 256 } });
      expect(await bed.converges()).not.toMatch(RESTART_OR_WARNING);
      await expectNoWatch(bed, application);

      await revokeWhileWatching(bed, "second");
      await run(bed, "down");
      const output = await bed.pausedAt(bed.up, /(: started[^]*){3}/, () => allowed.next("saw"));
      expect(output).not.toMatch(RESTART_OR_WARNING);
      expect(await hasMark(bed)).toBe(false);
    },
  },
  {
    title:
      "watches: a revocation during the restarts keeps the mark, and a killed roll is finished by the next",
    on: { local: "integration" },
    from: { members: ["a", "b", "c"] },
    async run(bed) {
      await revokeWhileWatching(bed, "reader");
      let second: Application | undefined;
      const output = await bed.pausedAt(["roll"], /restarting[^]*: started/, async () => {
        [second] = await revokeWhileWatching(bed, "second");
      });
      expect(output).toContain(WARNING);

      await bed.interrupt(["roll"], "SIGKILL", /restarting/);
      await followWarning(bed, await run(bed, "verify"));
      await expectNoWatch(bed, second!);
      await bed.expectAsDefined();
    },
  },
  {
    title: "watches: roll restarts nobody while a member hangs, and restore and rotate-ca only warn",
    on: { local: "integration" },
    from: { members: ["a", "b", "c"] },
    async run(bed) {
      await bed.stopWriting();
      const [application] = await revokeWhileWatching(bed, "reader");
      await run(bed, "backup take --call-timeout 60s");
      await bed.driver.freeze("c");
      const skipped = await bed.refuses(["roll", "--timeout", "5s"]);
      expect(skipped).toMatch(/open watches of .* are not ended: the members are not healthy/);
      expect(await hasMark(bed)).toBe(true);

      await bed.driver.damage("c", "true");
      await bed.converges();
      await expectNoWatch(bed, application);

      // The backup has the mark, and this client opens its watch again.
      const allowed = new Application(bed.driver, "operator");
      const restored = await run(bed, "restore --yes");
      expect(restored).toContain(WARNING);
      await allowed.next("saw");
      for (const step of [1, 2]) {
        const rotated = await run(bed, "pki rotate-ca --yes");
        expect(rotated).toContain(`step ${step} of 3 is done`);
        expect(rotated).not.toContain("to end open watches");
      }
    },
  },
  {
    title: "watches: a deploy with auth: false leaves authentication on, so it still ends them",
    on: { local: "integration" },
    from: { members: ["a"] },
    async run(bed) {
      const [application] = await revokeWhileWatching(bed, "reader");
      await bed.edit({ auth: false });
      await succeeds(
        bed.driver.start(["env", `${TRIGGER_VARIABLE}="deploy"`, process.execPath, ...CLI, "up"]).result,
      );
      await expectNoWatch(bed, application);
    },
  },
  {
    title: "watches: a full database does not prevent a revocation, and roll --all ends the watch",
    on: { local: "integration" },
    from: { members: ["a"], settings: { quotaBackendBytes: "2MiB" }, clients: { reader: APPLICATION } },
    async run(bed) {
      await bed.stopWriting();
      const application = new Application(bed.driver, "reader");
      await application.next("saw");
      await bed.shell("while head -c 500000 /dev/zero | base64 | etcdctl put large; do :; done");

      await bed.edit({ clients: {} });
      const output = await bed.fails(bed.up);
      expect(output).toMatch(/cannot record that open watches must end.*\n.*`cdktf-etcd roll --all`/);
      // Its check fails, because the database is still full.
      await bed.fails("roll --all --timeout 10s".split(" "));
      await application.next("watch denied");
    },
  },
  {
    title: "watches: the only member is not restarted until the user accepts the outage",
    on: { ssh: ["one member", 8] },
    from: { members: ["a"], auth: true },
    async run(bed) {
      const [application, revoked] = await revokeWhileWatching(bed, "reader");
      const skipped = await bed.changesNothing(() => run(bed, "up"));
      expect(skipped).toMatch(/are not ended: a restart interrupts the service[^]*open watches may still/);

      expect(await followWarning(bed, revoked)).toContain("to end open watches");
      await expectNoWatch(bed, application);
    },
  },
  {
    title: "watches: a first up that is killed at random moments ends closed after its advice",
    on: { local: "drills", ssh: ["killed first run", 1] },
    from: { members: ["a", "b", "c"] },
    isNew: true,
    async run(bed) {
      const application = await startEarly(bed);
      const began = performance.now();
      await bed.succeeds(bed.up);
      const durationMs = performance.now() - began;

      const seed = Number(process.env["SIMULATION_SEED"] ?? 1);
      const share = fc.noBias(fc.integer({ min: 20, max: 95 }));
      for (const percent of fc.sample(share, { seed, numRuns: KILLS })) {
        await run(bed, "down --yes --delete-data --delete-backups");
        await bed.killAfter(bed.up, sleep((durationMs * percent) / 100));

        const again = await bed.run(bed.up.filter((word) => word !== "--yes"));
        // It may have to ask, or find a member that the killed run had begun to stop.
        if (again.code !== 0) expect(again.output).toMatch(/--yes|Run `cdktf-etcd up`/);
        await followWarning(bed, again.code === 0 ? again.output : await bed.converges());
        await application.next("write denied");
        await expectNoWatch(bed, application);
      }
    },
  },
];
