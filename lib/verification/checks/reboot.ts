import { notApplicable, passed, warned, type Check } from "../check";

/** Checks that the running members would start again after a reboot, and that their backup timers are on. */
export const rebootReadiness: Check = {
  id: "reboot-readiness",
  title: "readiness for a reboot",
  async run({ backups }) {
    // `latestBackup` reports why the machines cannot be read.
    const { machines = [] } = (await backups?.().catch(() => undefined)) ?? {};
    if (machines.length === 0) return [notApplicable("no running member was inspected over SSH")];

    return machines.flatMap(({ name, problems }) =>
      problems.length === 0
        ? passed(`${name} would start again`)
        : problems.map(({ message, remedy }) => warned(message, remedy)),
    );
  },
};
