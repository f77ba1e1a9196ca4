import { onTestFinished, test } from "vitest";
import type { Target } from "../../../lib/cluster/cluster";
import type { Driver } from "../../support/drivers/driver";
import { Testbed, type Edit } from "../../support/testbed";
import { LIFETIME_MS } from "../../support/timeouts";

type Tier = "integration" | "drills";

/** The drills over SSH have one lab for each chain. A row starts with the cluster that the previous one left. */
export const SSH_CHAINS = [
  "one member",
  "three members",
  "new cluster",
  "killed first run",
  "clients",
] as const;
type SshChain = (typeof SSH_CHAINS)[number];

/** The targets on which a row runs, each with its tier or its chain. */
interface Placement {
  readonly local?: Tier;
  readonly ssh?: readonly [chain: SshChain, position: number];
  /**
   * The rows share a deployed cluster with authentication, and start from the members a, b and c. A row that leaves
   * other members needs a position, which puts it last.
   */
  readonly aws?: "drills" | readonly [tier: "drills", position: 1];
}

/** A row of the table. */
export interface Scenario {
  readonly title: string;
  readonly on: Placement;
  /** The definition at the start. */
  readonly from: Edit;
  /** Whether the scenario starts before the first `up`. Otherwise, the cluster runs, and a client writes. */
  readonly isNew?: true;
  run(bed: Testbed): Promise<void>;
}

/** The rows that run in this place: by their position in a chain, and otherwise in the order of the table. */
export function rowsOn(target: Target, place: Tier | SshChain, scenarios: readonly Scenario[]): Scenario[] {
  const placed = scenarios.flatMap((scenario) => {
    const value = scenario.on[target];
    const [name, position] = typeof value === "object" ? value : [value, 0];
    return name === place ? [{ scenario, position }] : [];
  });
  return placed.sort((a, b) => a.position - b.position).map(({ scenario }) => scenario);
}

/**
 * Declares a test for each scenario.
 *
 * @param open returns an empty project, or that of other tests if the scenarios share a cluster
 */
export function testScenarios(scenarios: readonly Scenario[], open: () => Promise<Driver> | Driver): void {
  for (const scenario of scenarios)
    test(scenario.title, { timeout: LIFETIME_MS }, async () => {
      const bed = new Testbed(await open());
      onTestFinished(() => bed.stopWriting());
      await bed.edit(scenario.from);
      if (scenario.isNew !== true) {
        await bed.succeeds(bed.up);
        await bed.startWriting();
      }
      await scenario.run(bed);
    });
}
