/** Checks of what was found on the machines of the running members. They apply only over SSH. */
import {
  failed,
  firstLineOf,
  noDefinition,
  notApplicable,
  passed,
  unfinished,
  warned,
  type Check,
  type CheckContext,
  type Finding,
} from "../check";
import type { MachineReport } from "../options";

const WITHOUT_SSH =
  "Check that you can log in and use sudo. Without that access, use --skip data-disk,reboot-readiness.";

/** Checks that the members' data is on a real disk, which has room. */
export const dataDisk: Check = {
  id: "data-disk",
  title: "data disk",
  run: (context) =>
    checkMachines(context, ({ name, diskProblem }) => {
      if (diskProblem === undefined) return [passed(`${name} has its data on a disk with enough room`)];
      const report = context.expectation?.toleratesDiskProblems === true ? warned : failed;
      return [report(diskProblem.message, diskProblem.remedy)];
    }),
};

/** Checks that the running members would start again after a reboot, and that their backup timers are on. */
export const rebootReadiness: Check = {
  id: "reboot-readiness",
  title: "readiness for a reboot",
  run: (context) =>
    checkMachines(context, ({ name, problems }) => {
      if (problems.length === 0) return [passed(`${name} would start again`)];
      return problems.map(({ message, remedy }) => warned(message, remedy));
    }),
};

async function checkMachines(
  { machines }: CheckContext,
  check: (machine: MachineReport) => Finding[],
): Promise<Finding[]> {
  const reports = await machines?.().catch((error: unknown) => ({ error }));
  if (reports === undefined) return [notApplicable("requires the definition of a cluster over SSH")];
  if (reports === "no-definition") return [noDefinition];
  if ("error" in reports) return [unfinished(firstLineOf(reports.error), WITHOUT_SSH)];

  return reports.flatMap((machine) =>
    "failure" in machine ? unfinished(`${machine.name}: ${machine.failure}`, WITHOUT_SSH) : check(machine),
  );
}
