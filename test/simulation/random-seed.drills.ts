/** The simulation with a new seed, for about a minute. */
import { randomInt } from "node:crypto";
import { describe } from "vitest";

const seed = (process.env["SIMULATION_SEED"] ??= String(randomInt(1_000_000)));
const factor = (process.env["SIMULATION_FACTOR"] ??= "16");
const command = `SIMULATION_SEED=${seed} SIMULATION_FACTOR=${factor} npm test -- test/simulation`;
console.error(`to repeat this simulation: ${command}`);

// These files read the variables when they are loaded.
describe.each(["up", "restore", "restore-users", "dead-machine", "blocked"])(
  `seed ${seed}`,
  { timeout: 900_000 },
  async (name) => {
    await import(`./${name}.test.ts`);
  },
);
