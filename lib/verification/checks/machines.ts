/** Checks of what was found on the machines of the running members. They apply only over SSH. */
import { failed, notApplicable, passed, warned, type Check, type CheckContext, type Finding } from "../check";
import type { MachineReport } from "../options";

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
  { backups }: CheckContext,
  check: (machine: MachineReport) => Finding[],
): Promise<Finding[]> {
  // `latestBackup` reports why the machines cannot be read.
  const { machines = [] } = (await backups?.().catch(() => undefined)) ?? {};
  if (machines.length === 0) return [notApplicable("no running member was inspected over SSH")];
  return machines.flatMap(check);
}
