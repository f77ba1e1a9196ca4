/** The rows of the table for `restore --prefix`. A client writes throughout, and must not lose a write. */
import { expect } from "vitest";
import { endGroup } from "../../support/captured-program";
import { CLI } from "../../support/cli";
import { printedRestore } from "../../support/drivers/restore-advice";
import { printed } from "../../support/lab/ssh/expectations";
import type { Testbed } from "../../support/testbed";
import type { Scenario } from "./scenario";

const FROM = { members: ["a", "b", "c"], auth: true } as const;
const EVERYWHERE = { local: "integration", ssh: ["three members", 2], aws: "drills" } as const;
const PATIENT = ["--call-timeout", "60s"];

const SHOW_USERS = `
  etcdctl auth status
  for user in $(etcdctl user list); do etcdctl user get $user; done`;

/** Writes `count` times 100 keys with this prefix and value. */
const putHundreds = (bed: Testbed, prefix: string, count: number, value: string): Promise<string> =>
  bed.shell(`for batch in $(seq ${count}); do
    { echo; seq 100 | sed "s|.*|put ${prefix}$batch/& ${value}|"; echo; echo; } | etcdctl txn >/dev/null
  done`);

/** Counts the keys below `/shop/` by their values. */
async function countValues(bed: Testbed): Promise<Record<string, number>> {
  const counts: Record<string, number> = {};
  const values = await bed.etcdctl("get /shop/ --prefix --print-value-only");
  for (const value of values.split("\n").filter(Boolean)) counts[value] = (counts[value] ?? 0) + 1;
  return counts;
}

/** Backs up keys with the value `green`, then sets half of them to `red`, and deletes the others. */
async function haveAccident(bed: Testbed, hundreds: number): Promise<string> {
  // An earlier row may have used the same cluster.
  await bed.etcdctl("del /shop/ --prefix");
  await putHundreds(bed, "/shop/changed/", hundreds, "green");
  await putHundreds(bed, "/shop/deleted/", hundreds, "green");
  const { output } = await bed.succeeds(["backup", "take", ...PATIENT]);
  await putHundreds(bed, "/shop/changed/", hundreds, "red");
  await bed.etcdctl("del /shop/deleted/ --prefix");
  return (/saved (\S+)/.exec(output) ?? expect.fail(output))[1]!;
}

/** Kills a command as soon as it has written a key. Its output does not show that moment. @returns the output */
async function killWhileWriting(bed: Testbed, args: readonly string[]): Promise<string> {
  const { header } = JSON.parse(await bed.etcdctl("get any --write-out=json")) as {
    header: { revision: number };
  };
  const running = bed.driver.start([process.execPath, ...CLI, ...args]);
  // The watch ends at its next event after `head` has exited.
  const firstWrite = bed.shell(`etcdctl watch /shop/ --prefix --rev=${header.revision + 1} | head -n 1`);
  await printed(running, /to put the replaced values back/);
  await firstWrite;
  endGroup(running.child, "SIGKILL");
  return (await running.result).output;
}

export const PREFIX_RESTORES: readonly Scenario[] = [
  {
    title: "restore --prefix: finishes after a kill in each phase, and keeps the users and every write",
    on: EVERYWHERE,
    from: FROM,
    async run(bed) {
      await bed.etcdctl("user add leaver --no-password");
      const backup = await haveAccident(bed, 60);
      await bed.shell("etcdctl user delete leaver; etcdctl user add newcomer --no-password");
      const users = await bed.shell(SHOW_USERS);
      const first = ["restore", "--prefix", "/shop/", "--overwrite", "--from", backup, ...PATIENT, "--yes"];

      await bed.changesNothing(async () => {
        await bed.interrupt(first, "SIGKILL", /compared \/shop\//);
        await bed.interrupt(first, "SIGKILL", /receiving a snapshot/);
        expect(await countValues(bed)).toEqual({ red: 6000 });

        const killed = await killWhileWriting(bed, first);
        const { green = 0, red = 0 } = await countValues(bed);
        expect([green, red], killed).not.toContain(0);

        const { output } = await bed.succeeds([...printedRestore(killed, "if this is interrupted"), "--yes"]);
        expect(await countValues(bed)).toEqual({ green: 12_000 });

        const earlierUndo = printedRestore(output, "to put back those too");
        expect(earlierUndo).toEqual(printedRestore(killed, "to put the replaced values back"));
        await bed.succeeds([...earlierUndo, "--yes"]);
        expect(await countValues(bed)).toEqual({ green: 6000, red: 6000 });
      });

      expect(await bed.shell(SHOW_USERS)).toBe(users);
      await bed.shell("etcdctl user delete newcomer; etcdctl del /shop/ --prefix");
      await bed.expectAsDefined();
    },
  },
  {
    title: "restore --prefix: works while a member is frozen or stopped, and applies no edit",
    on: EVERYWHERE,
    from: FROM,
    async run(bed) {
      const backup = await haveAccident(bed, 2);
      await bed.driver.freeze("c");
      await bed.edit({ settings: { maxTxnOps: 1000, snapshotCount: 1234 } });

      const args = ["restore", "--prefix", "/shop/", "--from", backup, "--yes"];
      expect((await bed.succeeds(args)).output).toContain("created 200 keys");

      await bed.driver.damage("c", "true");
      await bed.changesNothing(() => bed.succeeds([...args, "--overwrite"]));
      await bed.undo();
      // On AWS, `up` only waits for a stopped member.
      if (bed.driver.target === "aws") await bed.driver.damage("c", "systemctl start etcd");
      await bed.converges();
      expect(await countValues(bed)).toEqual({ green: 400 });
      await bed.etcdctl("del /shop/ --prefix");
    },
  },
];
