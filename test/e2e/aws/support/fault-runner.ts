import { setTimeout as sleep } from "node:timers/promises";
import { HealthWatch } from "../../../support/lab/health-watch";
import type { Lab, Verification } from "../../../support/lab/lab";
import { leaderOf } from "../../../support/lab/leader";
import { WriteLoad } from "../../../support/load/write-load";
import { HANG_MS } from "../../../support/timeouts";
import type { Fault, FaultContext, FaultRecord } from "../faults/fault";
import { faultLine } from "./fault-report";

/** Runs faults in a cluster, one after another, under a recorded write load. */
class FaultRunner {
  private constructor(
    private readonly lab: Lab,
    private readonly load: WriteLoad,
    private readonly health: HealthWatch,
  ) {}

  /**
   * The lab's cluster must be deployed.
   * @throws Error with the health of each member if not all are healthy
   */
  static async prepare(lab: Lab): Promise<FaultRunner> {
    const { endpoints, tls, project } = lab;
    const load = new WriteLoad({ endpoints, tls, wrap: (words) => project.namespace.command(words, "/") });
    const runner = new FaultRunner(lab, load, new HealthWatch(project.namespace, { endpoints, tls }));
    try {
      await runner.health.healthy(lab.endpoints);
      await load.acknowledgedAfter(0, 10);
      return runner;
    } catch (error) {
      await runner.dispose();
      throw error;
    }
  }

  /**
   * Runs one fault under load. Then all members must become healthy without help, `verify` must succeed, and all
   * acknowledged writes must exist.
   *
   * @throws Error with the conditions that are not met
   */
  async run(fault: Fault): Promise<FaultRecord> {
    try {
      return await this.perform(fault);
    } catch (error) {
      // The next fault needs a healthy cluster, too.
      await this.lab.undoFaults();
      // An unsafe stop is the likely cause of other errors, and must not be hidden by them.
      if (this.lab.unsafeStops.length > 0) throw new Error(this.lab.unsafeStops.join("\n"), { cause: error });
      throw error;
    }
  }

  async dispose(): Promise<void> {
    await this.load.stop();
    await this.health.stop();
  }

  private async perform(fault: Fault): Promise<FaultRecord> {
    const { lab, load, health } = this;
    await health.healthy(lab.endpoints);
    const seen: string[] = [];
    let faultAt = Date.now();
    let repairedAt: number | undefined;
    lab.unsafeStops.length = 0;
    await fault.run({
      lab,
      health,
      leader: () => leaderOf(lab),
      followers: async () => {
        const leader = await leaderOf(lab);
        return lab.machines.map(({ name }) => name).filter((name) => name !== leader);
      },
      causeFault: (action) => {
        faultAt = Date.now();
        return action();
      },
      waitForReport: async (...what) => {
        seen.push(await waitForReport(lab, ...what));
      },
      repair: (action) => {
        repairedAt = Date.now();
        return action();
      },
      note: (text) => seen.push(text),
    });
    if (lab.unsafeStops.length > 0) throw new Error(lab.unsafeStops.join("\n"));
    const endedAt = Date.now();
    const healthySince = await health.healthy(lab.endpoints);
    // During a change, the watched members may be healthy all the time.
    const healthyAt = fault.isChange === true ? Math.max(healthySince, endedAt) : healthySince;
    await expectVerified(lab);
    const recoveredAt = Math.max(healthyAt, await load.acknowledgedAfter(healthyAt));
    const { problems } = await load.check();
    if (problems.length > 0)
      throw new Error(`${problems.length} problems with written data:\n${problems.join("\n")}`);
    return {
      title: fault.title,
      seen,
      recoveredMs: Math.max(0, healthyAt - (repairedAt ?? faultAt)),
      longestWriteGapMs: load.longestGapMs(faultAt, recoveredAt),
      acknowledged: load.acknowledged.filter(({ atMs }) => atMs >= faultAt && atMs <= recoveredAt).length,
    };
  }
}

/** Runs faults with a write load of their own, and prints the results. */
export async function runFaults(lab: Lab, ...faults: readonly Fault[]): Promise<FaultRecord[]> {
  const runner = await FaultRunner.prepare(lab);
  try {
    const records: FaultRecord[] = [];
    for (const fault of faults) {
      const record = await runner.run(fault);
      console.log(faultLine(record));
      records.push(record);
    }
    return records;
  } finally {
    await runner.dispose();
  }
}

/** The first failure with this reason, for the table. */
async function waitForReport(
  lab: Lab,
  ...[blamed, reason, options]: Parameters<FaultContext["waitForReport"]>
): Promise<string> {
  const members = [blamed].flat();
  const { broken = members, checks } = options ?? {};
  const until = Date.now() + HANG_MS;
  let verification: Verification;
  do {
    verification = await lab.verify(...(checks === undefined ? [] : ["--checks", checks]));
    const matching = verification.failures.filter((failure) => reason.test(failure.reason));
    const found = matching.find(({ member }) => member !== null && members.includes(member));
    // During an election, other members may briefly have the same problem.
    const isOnlyBroken = matching.every(({ member }) => member === null || broken.includes(member));
    if (found !== undefined && isOnlyBroken) return `${found.member}: ${found.reason}`;
    await sleep(1000);
  } while (Date.now() < until);
  const words = formatFailures(verification) || verification.report.verdict;
  throw new Error(
    `verify did not report ${String(reason)} for ${members.join(" or ")}, or it reported it for healthy members, too. Last report:\n${words}`,
  );
}

async function expectVerified(lab: Lab): Promise<void> {
  const verification = await lab.verify("--wait", `${HANG_MS / 1000}s`);
  if (verification.code !== 0)
    throw new Error(`all members are healthy, but verify fails:\n${formatFailures(verification)}`);
}

function formatFailures({ failures }: Verification): string {
  return failures
    .map(({ member, check, reason }) => `${member ?? "cluster"}: ${check}: ${reason}`)
    .join("\n");
}
