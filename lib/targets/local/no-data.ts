import { memberProcesses } from "../../common/process-identity";
import { hasWal, memberFolder, membersFolder } from "./process/member-folder";
import { readRecords } from "./process/record";

/** Whether any member of a local cluster has data that it could start with. */
export const hasDataOnDisk = (stateDir: string): boolean =>
  [...readRecords(stateDir).keys()].some((name) => hasWal(memberFolder(stateDir, name)));

/** Whether no member of a local cluster has data, not even one that runs with deleted files. */
export const hasNoData = (stateDir: string): boolean =>
  !hasDataOnDisk(stateDir) && memberProcesses(membersFolder(stateDir)).length === 0;
