import type { BackupKind } from "../../backups/backup";
import type { ClusterState } from "../../changes/cluster-state";
import { isUpgrade } from "../../changes/releases";
import { canChangeAll } from "../../changes/unreachable";
import { NO_WORK } from "../../targets/target";
import { releaseChangeOf } from "./etcd-version";
import type { Phase, PhaseWork } from "./phase";

/** The step of `cdktf-etcd up` and `roll` that takes a backup before a risky change, such as a minor etcd upgrade. */
export const backupFirst: Phase = (survey, { backUp }) => {
  const { scope, machines, clusterState, steps } = survey;
  if (scope === "infrastructure") return NO_WORK;

  const backUpNow = (kind: BackupKind): PhaseWork => ({
    ...NO_WORK,
    summary: ["take a backup"],
    async run({ outcome }) {
      outcome.backup = await backUp(kind, machines.etcd, clusterState);
    },
  });

  if (!clusterState.hasQuorum) {
    const restarts = canChangeAll(clusterState) && steps.some(({ kind }) => kind === "restart");
    return restarts && isUpgrade(clusterState) ? BACK_UP_LATER : NO_WORK;
  }
  // Only a restore could undo a change of etcd's minor version, or the loss of a member's data.
  if (releaseChangeOf(survey)?.needsBackup === true) return backUpNow("before-upgrade");
  // Members that run with deleted files may have the only copy of the data.
  return hasDeletedFiles(clusterState) ? backUpNow("regular") : NO_WORK;
};

function hasDeletedFiles({ actual, listed }: ClusterState): boolean {
  // After a killed first run, only etcd may know that a member has had data: it has published its client URLs.
  const started = listed.filter(({ clientUrls }) => clientUrls.length > 0).map(({ name }) => name);
  return actual.some(
    ({ name, isRunning, data }) =>
      isRunning && (data === "lost" || (data === "none" && started.includes(name))),
  );
}

/** A task that postpones the pre-upgrade backup until the cluster has a quorum again. */
const BACK_UP_LATER: PhaseWork = {
  ...NO_WORK,
  summary: ["take a backup when the members have a quorum"],
  run(state) {
    // The `members` phase takes the backup once it has started enough members.
    state.isBackupDue = true;
  },
};
