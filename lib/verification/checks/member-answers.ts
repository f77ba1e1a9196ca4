import { isAboutUser, settle } from "../../client";
import { hasShortStatus, listAlarms, parseAlarm, type MemberFacts } from "../../client/member-status";
import { hasDefinition, quotedCommand } from "../../common/advice";
import {
  allMetrics,
  checkTogether,
  describeGroups,
  failed,
  groupLabels,
  passed,
  permanentFailure,
  respondingMembers,
  skipped,
  type Check,
  type CheckContext,
  type Finding,
} from "../check";
import { freeSpaceRemedy, latestRevision, type FullDatabase } from "./database";
import { corruptionRemedy } from "./same-data";

export const memberAnswers: Check = {
  id: "member-answers",
  title: "member availability",
  run: async ({ facts }) => (await facts).map(checkAnswer),
};

export function checkAnswer({ endpoint, status }: Pick<MemberFacts, "endpoint" | "status">): Finding {
  if (status.ok) return passed(`responded in ${Math.max(1, Math.round(status.tookMs))} ms`, endpoint);

  const { kind, message, remedy } = status.problem;
  if (isAboutUser(kind)) return passed(`responded: ${message}`, endpoint);
  return { ...failed(message, remedy, endpoint), kind };
}

/** Returns the failure for a member that has answered the status request, and has then refused a connection. */
export const laterRefusal = (): Finding => ({
  ...failed(
    "responded at first, but refused a later connection",
    `The member has stopped or restarted, or a firewall limits new connections. Run ${quotedCommand("verify")} again.`,
  ),
  kind: "refused",
});

export const sameCluster: Check = {
  id: "same-cluster",
  title: "cluster ID",
  run: checkTogether((members) => {
    const groups = groupLabels(members, ({ status }) => status.clusterId);
    if (groups.size === 1) return [passed(members[0]!.status.clusterId)];
    const views = describeGroups(groups);
    return [
      permanentFailure(
        `the endpoints belong to ${groups.size} different clusters (${views})`,
        // After a restore, the smaller group can have the newest data, so no member may be emptied.
        "Correct the endpoints. If they are correct, a machine may have missed a restore: see docs/recovery.md#a-dead-machine-is-back.",
      ),
    ];
  }),
};

export const learners: Check = {
  id: "learners",
  title: "learners",
  run: checkTogether(async (members, { facts, expectation }) => {
    const declared = new Set(expectation?.learners ?? []);
    // The member lists also contain learners that were not checked.
    const lists = (await facts).flatMap(({ memberList }) => (memberList.ok ? [memberList.value] : []));
    const inList = lists.flat();

    const undeclared = new Map(
      inList
        .filter(({ isLearner, name }) => isLearner && !declared.has(name))
        .map(({ id, name }) => [id, name === "" ? id : name]),
    );
    const findings: Finding[] = [...undeclared].map(([id, name]) => ({
      // Without a definition, learners cannot be declared.
      outcome: expectation === undefined ? "warned" : "failed",
      endpoint: members.find(({ status }) => status.memberId === id)?.endpoint,
      reason: `${name} is a learner: it does not vote`,
      remedy:
        hasDefinition() && expectation?.members.some((member) => member.name === name)
          ? `Run ${quotedCommand("up")}, which promotes it.`
          : `If it should vote, run ${quotedCommand(`etcdctl member promote ${id}`)} once it has caught up.`,
    }));

    for (const { endpoint, status } of members) {
      if (declared.has(endpoint.label) && !status.isLearner) {
        const reason = `${endpoint.label} is declared as a learner, but is a voting member`;
        const remedy = "Remove it from the declared learners: a voting member cannot become a learner.";
        findings.push(permanentFailure(reason, remedy, endpoint));
      }
    }
    if (findings.length > 0) return findings;

    if (lists.length === 0) return [skipped("no member returned its member list")];
    const count = inList.filter(({ isLearner }) => isLearner).length;
    return [passed(count === 0 ? "none" : "as declared")];
  }),
};

/** The text of etcd's `ErrNoLeader`. The alarm check ignores this error, because the leader check reports it. */
const NO_LEADER = "etcdserver: no leader";

const ALARM_KINDS = new Map<string, Finding["kind"]>([
  ["NOSPACE", "no-space"],
  ["CORRUPT", "corrupt"],
]);

export const noAlarms: Check = {
  id: "no-alarms",
  title: "alarms",
  run: checkTogether(async (members, context) => {
    const alarms = members.flatMap(({ status }) => status.alarms);
    if (members.every(({ status }) => hasShortStatus(status))) {
      const { client } = context.members.find(({ endpoint }) => endpoint === members[0]?.endpoint)!;
      const listed = await settle(listAlarms(client));
      if (!listed.ok) return [skipped(`could not be checked: ${listed.problem.message}`)];
      alarms.push(...listed.value);
    }

    const distinct = new Map(alarms.map((alarm) => [`${alarm.memberId} ${alarm.type}`, alarm]));
    const others = members.flatMap(({ endpoint, status }) =>
      status.errors
        .filter((error) => error !== NO_LEADER && parseAlarm(error) === undefined)
        .map((error): Finding => failed(`reports an error: ${error.trim()}`, undefined, endpoint)),
    );
    if (distinct.size === 0 && others.length === 0) return [passed("none")];

    const noSpaceRemedy = alarms.every(isNoSpace)
      ? freeSpaceRemedy(await fullestDatabase(context))
      : "Fix the alarm CORRUPT first: etcdctl can only disarm all alarms together.";
    const raised = [...distinct.values()].map(({ memberId, type }): Finding => {
      const endpoint = members.find(({ status }) => status.memberId === memberId)?.endpoint;
      const reason = `raised the alarm ${type}`;
      const isOnlyMember = endpoint !== undefined && context.expectation?.members.length === 1;
      const subject = memberId === "0" ? "etcd" : `member ${memberId}`;
      return {
        outcome: "failed",
        kind: ALARM_KINDS.get(type),
        // It stays until it is disarmed, even after `up` has raised the quota.
        permanent: isNoSpace({ type }),
        endpoint,
        reason: endpoint === undefined ? `${subject} ${reason}` : reason,
        remedy: isNoSpace({ type }) ? noSpaceRemedy : corruptionRemedy(isOnlyMember ? false : undefined),
      };
    });

    return [...raised, ...others];
  }),
};

const isNoSpace = ({ type }: { readonly type: string }): boolean => type === "NOSPACE";

async function fullestDatabase(context: CheckContext): Promise<FullDatabase> {
  const members = respondingMembers(await context.facts);
  const statuses = members.map(({ status }) => status);
  const metrics = await allMetrics(context);
  const values = (name: string): number[] => metrics.flatMap((ofMember) => ofMember.value(name) ?? []);
  const quotas = values("etcd_server_quota_backend_bytes");
  const compacted = values("etcd_debugging_mvcc_compact_revision");

  return {
    dbSizeBytes: Math.max(...statuses.map(({ dbSizeBytes }) => dbSizeBytes)),
    dbSizeInUseBytes: Math.max(...statuses.map((status) => status.dbSizeInUseBytes ?? status.dbSizeBytes)),
    quotaBytes: quotas.length === 0 ? undefined : Math.min(...quotas),
    revision: latestRevision(members),
    compactRevision: compacted.length === 0 ? undefined : BigInt(Math.max(...compacted)),
  };
}
