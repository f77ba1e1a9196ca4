import { cpus } from "node:os";
import { defaultEtcd } from "../support/etcd";
import { benchBackup } from "./backup";
import { benchClients } from "./clients";
import { benchDeadMembers } from "./dead-members";
import { benchDistance } from "./distance";
import { benchGrant } from "./grant";
import { benchLarge } from "./large/steps";
import { printCells } from "./measure";
import { benchPrefix } from "./prefix";
import { benchRestore } from "./restore";
import { benchRoll } from "./roll";
import { benchServices } from "./services";
import { benchSsh } from "./ssh";
import { benchStart } from "./start";
import { benchSynth } from "./synth";
import { benchTake } from "./take";
import { benchUp } from "./up";
import { benchVerify } from "./verify";

const ROUNDS = 9;
/** For runs that take seconds. */
const FEW_ROUNDS = 3;
/** A new cluster elects its first leader after a random time, which varies by almost as much as `up` takes. */
const UP_ROUNDS = 21;

const benches: Readonly<Record<string, () => string[][] | Promise<string[][]>>> = {
  start: () => benchStart(ROUNDS),
  synth: () => benchSynth(ROUNDS),
  verify: async () => [...(await benchVerify(ROUNDS, false)), ...(await benchVerify(ROUNDS, true))],
  services: async () => [...(await benchServices(ROUNDS, false)), ...(await benchServices(ROUNDS, true))],
  dead: () => benchDeadMembers(FEW_ROUNDS),
  up: () => benchUp(UP_ROUNDS),
  roll: () => benchRoll(FEW_ROUNDS),
  ssh: () => benchSsh(FEW_ROUNDS),
  grant: () => benchGrant(FEW_ROUNDS),
  clients: () => benchClients(FEW_ROUNDS),
  take: () => benchTake(FEW_ROUNDS),
  distance: () => benchDistance(FEW_ROUNDS),
  backup: () => benchBackup(1),
  restore: () => benchRestore(FEW_ROUNDS),
  prefix: () => benchPrefix(FEW_ROUNDS),
};

/**
 * Prints a Markdown table for each group, in the order of README.md.
 *
 * @param names groups to run; all except `large` by default
 */
async function main(names: readonly string[]): Promise<void> {
  if (names.join() === "large") return benchLarge();

  const groups = Object.keys(benches);
  const unknown = names.find((name) => !groups.includes(name));
  if (unknown !== undefined) {
    throw new Error(`unknown group ${unknown}; groups are ${groups.join(", ")}, or large by itself`);
  }

  console.log(`etcd ${(await defaultEtcd()).release}, Node ${process.version}, ${cpus().length} cores`);
  for (const name of names.length === 0 ? groups : names) {
    const rows = await benches[name]!();
    console.log(`\n## ${name}\n`);
    [["measured", "result", "compared with"], ["---", "--:", "---"], ...rows].forEach(printCells);
  }
}

// Node would read these certificates at the start of each measured command.
delete process.env["NODE_EXTRA_CA_CERTS"];

main(process.argv.slice(2)).then(
  () => process.exit(0),
  (error: unknown) => {
    console.error(error);
    process.exit(1);
  },
);
