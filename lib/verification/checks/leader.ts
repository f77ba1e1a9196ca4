import {
  areInDifferentClusters,
  checkTogether,
  describeGroups,
  differentClusters,
  failed,
  groupLabels,
  passed,
  seeLogs,
  type Check,
  type Finding,
} from "../check";

const noLeaderRemedy =
  "Start the missing members. A leader needs the votes of more than half of the voting members.";

/** Checks that all responding members have a leader, and agree on which member it is. */
export const oneLeader: Check = {
  id: "one-leader",
  title: "leader",
  run: checkTogether(async (members, context) => {
    if (areInDifferentClusters(members)) return [differentClusters];

    const facts = await context.facts;
    const listed = facts.flatMap(({ memberList }) => (memberList.ok ? memberList.value : []));
    const known = new Map(listed.map((member) => [member.id, member]));
    const nameOf = (id: string): string => {
      const name = known.get(id)?.name ?? "";
      return name === "" ? id : `${name} (${id})`;
    };

    const leaderless: Finding[] = members
      .filter(({ status }) => status.leaderId === undefined)
      .map(({ endpoint }) => failed("has no leader", noLeaderRemedy, endpoint));
    const followers = members.filter(({ status }) => status.leaderId !== undefined);
    const views = groupLabels(followers, ({ status }) => status.leaderId ?? "");
    if (views.size > 1) {
      const details = describeGroups([...views].map(([id, labels]) => [nameOf(id), labels]));
      const reason = `the members report ${views.size} different leaders (${details})`;
      const remedy = `This is normal during an election. If it persists, a member is partitioned, or its disk hangs: check the members' logs and disks.${seeLogs()}`;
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
  }),
};

export const raftTerm: Check = {
  id: "raft-term",
  title: "Raft term",
  run: checkTogether((members) => {
    const terms = groupLabels(members, ({ status }) => String(status.raftTerm));
    const [term] = terms.keys();
    if (areInDifferentClusters(members)) return [differentClusters];
    if (terms.size === 1) return [passed(term!)];

    const details = describeGroups(terms);
    return [
      failed(
        `the members are in different terms (${details})`,
        "A member in a different term is partitioned, or keeps starting elections: check the load, and the network between the members.",
      ),
    ];
  }),
};
