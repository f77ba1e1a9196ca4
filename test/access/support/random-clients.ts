import fc from "fast-check";
import { onTestFinished } from "vitest";
import { defineCluster } from "../../../lib/cluster/define";
import { ensurePki } from "../../../lib/pki/issue";
import { AccessLab } from "./access-lab";
import { History } from "./history";
import { NAMES, sequences, type Round } from "./sequences";

/** Each sequence ends with a run that is not killed. */
const LAST_ROUND: Round = {};

interface Player {
  /** Plays a sequence, starting without users. */
  readonly play: (rounds: readonly Round[]) => Promise<void>;
  /** The events that the sequences have reached. */
  readonly covered: Set<string>;
}

/** Starts a member that is stopped at the end of the test. The test file must call `useProject`. */
export async function startPlayer(): Promise<Player> {
  // The lab has its own certificates. With these in the project, no run has to create one.
  const clients = Object.fromEntries(NAMES.map((name) => [name, { root: true }]));
  await ensurePki(defineCluster({ name: "random-clients", target: "local", clients }));

  const lab = await AccessLab.start(NAMES);
  onTestFinished(() => lab.stop());

  const covered = new Set<string>();
  const play = async (rounds: readonly Round[]): Promise<void> => {
    await lab.reset();
    const history = new History(lab, covered);
    try {
      for (const round of [...rounds, LAST_ROUND]) await history.play(round);
      await history.checkRealAccess();
    } catch (cause) {
      throw new Error(`${String(cause)}\n${history.trace.join("\n")}`, { cause });
    }
  };
  return { play, covered };
}

/** Fails with the shortest sequence that breaks a property. @returns the events that the sequences have reached */
export async function playRandom(seed: number, numRuns: number): Promise<Set<string>> {
  const { play, covered } = await startPlayer();
  await fc.assert(fc.asyncProperty(sequences, play), { seed, numRuns, includeErrorInReport: true });
  return covered;
}
