import { planReleaseChange, type ReleaseChange } from "../../changes/releases";
import { hasUnreachable } from "../../changes/unreachable";
import { NO_WORK, type Survey } from "../../targets/target";
import type { Phase } from "./phase";

/** Prepares the cluster for members with a different minor version of etcd. */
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
 * Returns the planned change of etcd's minor version, if any. Only a run that can restart all members changes the minor
 * version.
 */
export const releaseChangeOf = ({ scope, clusterState }: Survey): ReleaseChange | undefined =>
  scope === "all" && !hasUnreachable(clusterState) ? planReleaseChange(clusterState) : undefined;
