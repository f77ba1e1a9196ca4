import Table from "cli-table3";
import { cpus } from "node:os";
import { benchBackup } from "./backup";
import { benchDeadMembers } from "./dead-members";
import { benchDistance } from "./distance";
import { benchLarge } from "./large/steps";
import { benchRestore } from "./restore";
import { benchRoll } from "./roll";
import { benchServices } from "./services";
import { benchSsh } from "./ssh";
import { benchStart } from "./start";
import { benchSynth } from "./synth";
import { benchUp } from "./up";
import { benchVerify } from "./verify";

const ROUNDS = 9;
/** For runs that take seconds. */
const FEW_ROUNDS = 3;
/** A new cluster elects its first leader after a random time, which varies by almost as much as `up` takes. */
const UP_ROUNDS = 21;

const benches: Readonly<Record<string, () => string[][] | Promise<string[][]>>> = {
  synth: () => benchSynth(ROUNDS),
  start: () => benchStart(ROUNDS),
  up: () => benchUp(UP_ROUNDS),
  ssh: () => benchSsh(FEW_ROUNDS),
  roll: () => benchRoll(FEW_ROUNDS),
  restore: () => benchRestore(FEW_ROUNDS),
  verify: async () => [...(await benchVerify(ROUNDS, false)), ...(await benchVerify(ROUNDS, true))],
  dead: () => benchDeadMembers(FEW_ROUNDS),
  services: async () => [...(await benchServices(ROUNDS, false)), ...(await benchServices(ROUNDS, true))],
  backup: () => benchBackup(1),
  distance: () => benchDistance(FEW_ROUNDS),
};

/**
 * Prints the results as a table.
 *
 * @param names groups to run; all except `large` by default
 */
async function main(names: readonly string[]): Promise<void> {
  if (names.join() === "large") return benchLarge();

  const table = new Table({ head: ["measured", "median", "compared with"], style: { head: [], border: [] } });
  for (const name of names.length === 0 ? Object.keys(benches) : names) {
    const bench = benches[name];
    if (bench === undefined)
      throw new Error(
        `unknown group ${name}; groups are ${Object.keys(benches).join(", ")}, or large by itself`,
      );
    table.push(...(await bench()));
  }
  process.stdout.write(
    `median of ${ROUNDS} runs (${FEW_ROUNDS} for runs that take seconds, ${UP_ROUNDS} in the group up), Node ${process.version}, ${cpus().length} cores\n${table.toString()}\n`,
  );
}

main(process.argv.slice(2)).then(
  () => process.exit(0),
  (error: unknown) => {
    console.error(error);
    process.exit(1);
  },
);
