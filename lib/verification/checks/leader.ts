import type { Endpoint } from "../../client";
import { joinAnd } from "../../common/messages";
import {
  areInDifferentClusters,
  describeGroups,
  differentClusters,
  failed,
  groupLabels,
  passed,
  respondingMembers,
  skipped,
  warned,
  type Check,
  type CheckedMember,
  type Finding,
} from "../check";
import type { MemberFacts, MemberStatus } from "../probes/member-status";
import { processAgeMs } from "../probes/metrics";

const electLeader =
  "Start the missing members. A leader needs the votes of more than half of the voting members.";

export const oneLeader: Check = {
  id: "one-leader",
  title: "leader",
  run: async (context) => checkLeaders(await context.facts),
};

/** Compares the leaders that the members report. */
export function checkLeaders(facts: readonly MemberFacts[]): Finding[] {
  const members = respondingMembers(facts);
  if (members.length === 0) return [skipped("no member responds")];
  if (areInDifferentClusters(members)) return [differentClusters];
  const known = new Map(
    facts.flatMap(({ memberList }) => (memberList.ok ? memberList.value : [])).map((one) => [one.id, one]),
  );
  const nameOf = (id: string): string => {
    const name = known.get(id)?.name ?? "";
    return name === "" ? id : `${name} (${id})`;
  };
  const leaderless: Finding[] = members
    .filter(({ status }) => status.leaderId === undefined)
    .map(({ endpoint }) => failed("has no leader", electLeader, endpoint));
  const followers = members.filter(({ status }) => status.leaderId !== undefined);
  const views = groupLabels(followers, ({ status }) => status.leaderId ?? "");
  if (views.size > 1) {
    const details = describeGroups([...views].map(([id, labels]) => [nameOf(id), labels]));
    const reason = `the members report ${views.size} different leaders (${details})`;
    const remedy =
      "This is normal during an election. If it persists, a member is partitioned: check the members' logs.";
    return [...leaderless, failed(reason, remedy)];
  }
  const [leaderId] = views.keys();
  if (leaderless.length > 0 || leaderId === undefined) return leaderless;
  if (members.some(({ status }) => status.isLeader)) return [passed(nameOf(leaderId))];
  // The leader has no endpoint here, or does not respond, which `member-answers` reports.
  const leader = known.get(leaderId);
  const isSilent = facts.some(
    ({ endpoint, status }) =>
      !status.ok && (endpoint.label === leader?.name || leader?.clientUrls.includes(endpoint.url) === true),
  );
  const where = isSilent ? "does not respond" : "was not checked";
  return [passed(`${nameOf(leaderId)}, which ${where}`)];
}

export const raftTerm: Check = {
  id: "raft-term",
  title: "Raft term",
  run: async ({ facts }) => {
    const members = respondingMembers(await facts);
    const terms = groupLabels(members, ({ status }) => String(status.raftTerm));
    const [term] = terms.keys();
    if (term === undefined) return [skipped("no member responds")];
    if (areInDifferentClusters(members)) return [differentClusters];
    if (terms.size === 1) return [passed(term)];
    const details = describeGroups(terms);
    return [
      failed(
        `the members are in different terms (${details})`,
        "A member in a different term is partitioned, or keeps starting elections: check the load, and the network between the members.",
      ),
    ];
  },
};

/**
 * etcd's own alert, etcdHighNumberOfLeaderChanges:
 * https://github.com/etcd-io/etcd/blob/main/contrib/mixin/mixin.libsonnet
 */
const warnAtChanges = 4;
const perMs = 15 * 60_000;

const electionRemedy =
  "Check the members' logs for slow disks, lost packets and lack of CPU. On a slow network, raise the heartbeat interval and the election timeout.";

/** Two statuses of a member. */
export interface Watched {
  readonly endpoint: Endpoint;
  readonly first: MemberStatus;
  readonly again: MemberStatus;
  readonly watchedMs: number;
}

export const stableLeader: Check = {
  id: "stable-leader",
  title: "leader stability",
  usesSecondStatus: true,
  run: async ({ members }) => {
    const [watched, often] = await Promise.all([
      Promise.all(members.map(watch)),
      Promise.all(members.map(frequentChanges)),
    ]);
    const finding = checkLeader(watched.flat());
    const warnings = often.flat();
    return finding.outcome === "passed" && warnings.length > 0 ? warnings : [finding, ...warnings];
  },
};

async function watch({ endpoint, status, statusAgain }: CheckedMember): Promise<Watched[]> {
  const first = await status;
  const since = performance.now();
  const again = await statusAgain();
  return first.ok && again.ok
    ? [{ endpoint, first: first.value, again: again.value, watchedMs: performance.now() - since }]
    : [];
}

/**
 * Reports whether the leader changed. `one-leader` reports a missing leader.
 *
 * @param members the members that responded twice
 */
function checkLeader(members: readonly Watched[]): Finding {
  const [sample] = members;
  if (sample === undefined) return skipped("no member responds");
  const { leaderId, raftTerm } = sample.first;
  if (areInDifferentClusters(members.map(({ endpoint, first }) => ({ endpoint, status: first })))) {
    return differentClusters;
  }
  if (
    leaderId === undefined ||
    members.some(({ first }) => first.leaderId !== leaderId || first.raftTerm !== raftTerm)
  ) {
    return skipped("the members did not agree on a leader");
  }
  if (!members.some(({ first }) => first.isLeader)) {
    return skipped("the leader was not checked");
  }
  const seconds = (Math.max(...members.map(({ watchedMs }) => watchedMs)) / 1000).toFixed(1);
  const nameOf = (id: string): string =>
    members.find(({ first }) => first.memberId === id)?.endpoint.label ?? id;
  const changed = members.filter(({ again }) => again.leaderId !== leaderId || again.raftTerm !== raftTerm);
  if (changed.length === 0) {
    return passed(`${nameOf(leaderId)} in term ${raftTerm}, no change for ${seconds} s`);
  }
  const latest = changed.reduce((one, other) =>
    other.again.raftTerm > one.again.raftTerm ? other : one,
  ).again;
  const terms = `term ${raftTerm} to ${latest.raftTerm}, within ${seconds} s`;
  const reason =
    latest.leaderId === undefined
      ? `${joinAnd(changed.map(({ endpoint }) => endpoint.label))} lost the leader ${nameOf(leaderId)} (${terms})`
      : latest.leaderId === leaderId
        ? `${nameOf(leaderId)} was elected again (${terms})`
        : `the leader changed from ${nameOf(leaderId)} to ${nameOf(latest.leaderId)} (${terms})`;
  return failed(reason, electionRemedy);
}

async function frequentChanges({ endpoint, status, metrics }: CheckedMember): Promise<Finding[]> {
  const [answer, measured] = await Promise.all([status, metrics()]);
  if (!answer.ok || !measured.ok) return [];
  const seen = measured.value.value("etcd_server_leader_changes_seen_total");
  const ageMs = processAgeMs(measured.value);
  const finding = seen === undefined || ageMs === undefined ? undefined : checkChanges(seen, ageMs);
  return finding === undefined ? [] : [{ ...finding, endpoint }];
}

/**
 * @param seen the number of changes since the process started
 * @returns undefined if there were few changes
 */
export function checkChanges(seen: number, processAgeMs: number): Finding | undefined {
  // etcd also counts the first leader.
  const changes = seen - 1;
  if (changes < warnAtChanges * Math.max(1, processAgeMs / perMs)) return undefined;
  const minutes = Math.max(1, Math.ceil(processAgeMs / 60_000));
  return warned(`${changes} leader changes in the ${minutes} min since the member started`, electionRemedy);
}
