/** The random sequences of `clients` with a new seed, for a few minutes. */
import { randomInt } from "node:crypto";
import { test } from "vitest";
import { LIFETIME_MS } from "../support/timeouts";
import { useProject } from "../support/use-project";
import { playRandom } from "./support/random-clients";

const seed = Number(process.env["SEED"] ?? randomInt(1_000_000));
const count = Number(process.env["SEQUENCES"] ?? 150);

useProject();

test(`clients: ${count} random sequences with the seed ${seed}`, { timeout: LIFETIME_MS }, async () => {
  console.error(`to repeat them: SEED=${seed} SEQUENCES=${count} npm run drills -- random-clients`);
  await playRandom(seed, count);
});
