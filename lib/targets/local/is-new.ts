import { memberProcesses } from "../../common/process-identity";
import { readLocalRecord } from "../../project/local-record";
import { dataStateOf, memberFolder, membersFolder } from "./process/member-folder";
import { readRecords } from "./process/record";

/** Whether nothing is left of a local cluster's members: no member list, no data, and no process. */
export function isNewCluster(stateDir: string): boolean {
  const { members = [] } = readLocalRecord(stateDir) ?? {};
  const hasData = (name: string): boolean => dataStateOf(memberFolder(stateDir, name), false) !== "none";
  if (members.length > 0 || [...readRecords(stateDir).keys()].some(hasData)) return false;

  // A member that runs with deleted files has newer data than any backup.
  return memberProcesses(membersFolder(stateDir)).length === 0;
}
