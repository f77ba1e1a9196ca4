import { planReleaseChange, type ReleaseChange } from "../../changes/releases";
import { canChangeAll } from "../../changes/unreachable";
import { NO_WORK, type Survey } from "../../targets/target";
import type { Phase } from "./phase";

/**
 * Phase of `up` and `roll` that enables etcd's downgrade mode before members restart with an older minor version, or
 * cancels an unfinished downgrade that no longer applies.
 */
export const etcdVersion: Phase = (survey, { options: { timeoutMs }, io }) => {
  const change = releaseChangeOf(survey);
  if (change === undefined || survey.scope !== "all") return NO_WORK;
  return {
    ...NO_WORK,
    summary: change.summary,
    run: () => change.run(survey.machines.etcd, { ...io, timeoutMs }),
  };
};

/**
 * Returns the preparations for a change of etcd's minor version, such as taking a backup or enabling downgrade mode.
 *
 * @returns undefined if none are needed, or if the version cannot change now, e.g. because a machine is unreachable
 */
export const releaseChangeOf = ({ scope, clusterState }: Survey): ReleaseChange | undefined =>
  // Only a run that can restart all members changes the minor version.
  scope === "all" && canChangeAll(clusterState) ? planReleaseChange(clusterState) : undefined;
