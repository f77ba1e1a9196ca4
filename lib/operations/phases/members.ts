import { applyChanges } from "../../changes/apply";
import { votersOf, type ClusterState } from "../../changes/cluster-state";
import { largestDatabaseBytes } from "../../changes/time-limit";
import { hasOwnCertificates } from "../../cluster/cluster";
import { TRAITS } from "../../cluster/traits";
import { NO_WORK } from "../../targets/target";
import { memberUsers } from "../../users/administrators";
import type { Phase, RunState } from "./phase";

/**
 * Phase of `up` and `roll` that starts, adds, restarts and removes members, and updates the members' own etcd user
 * accounts to match.
 */
export const members: Phase = (survey, { cluster, options, io, backUp }) => {
  const { scope, machines, users, steps } = survey;
  const { asks, startsWithoutAsking } = TRAITS[cluster.target];
  const needsConsent =
    asks && steps.some(({ kind }) => !startsWithoutAsking || (kind !== "create" && kind !== "start"));
  if (scope === "infrastructure") return { ...NO_WORK, needsConsent };

  const updateUsers = async (
    { hasQuorum, listed }: ClusterState,
    former: readonly string[],
  ): Promise<void> => {
    if (users === undefined || !hasQuorum || scope !== "all") return;

    // The phase `access` creates the other users of own certificates, after it has checked their names.
    const joining = cluster.members.filter(
      ({ name }) => !votersOf(listed).some((voter) => voter.name === name),
    );
    const wanted = hasOwnCertificates(cluster) ? (memberUsers(cluster, joining) ?? []) : users.wanted;
    await machines.etcd.updateUsers(listed, { wanted, former });
  };

  const run = async (state: RunState): Promise<void> => {
    const beforeSteps = async (now: ClusterState): Promise<void> => {
      if (state.isBackupDue && now.hasQuorum) {
        state.outcome.backup ??= await backUp("before-upgrade", machines.etcd, now);
      }
    };
    const apply = {
      ...options,
      onlyRemovals: scope === "removals",
      planned: state.clusterState,
      beforeSteps,
    };

    // Members may need their users to join, and lose them only after they have left.
    if (steps.length > 0) await updateUsers(state.clusterState, []);
    if (state.hasChanges) state.clusterState = await applyChanges(machines, apply, io);
    await updateUsers(state.clusterState, users?.former ?? []);

    state.outcome.hasChangedMembers = steps.some(({ kind }) => kind !== "create");
    if (steps.length > 0) state.outcome.databaseBytes = largestDatabaseBytes(state.clusterState);
  };
  return { ...NO_WORK, needsConsent, run };
};
