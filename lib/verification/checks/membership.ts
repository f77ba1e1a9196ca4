import type { Endpoint } from "../../client";
import type { ListedMember, MemberFacts, MemberStatus } from "../../client/member-status";
import { hasDefinition, quotedCommand } from "../../common/advice";
import { counted, joinAnd, quoteForShell } from "../../common/messages";
import { areSameUrls, haveSameAddress } from "../addresses";
import {
  areInDifferentClusters,
  describeGroups,
  differentClusters,
  failed,
  groupLabels,
  passed,
  permanentFailure,
  respondingMembers,
  seeLogs,
  skipped,
  warned,
  type Check,
  type Finding,
} from "../check";
import { groupBy } from "../group-by";
import type { ExpectedMember } from "../options";

/**
 * The advice to show when etcd's member list differs from the definition. It suggests updating the definition rather
 * than the cluster, because a teammate may have replaced a machine using a newer definition.
 */
const UPDATE_DEFINITION = "The definition may be out of date: get the latest one, or correct it.";

export const membership: Check = {
  id: "membership",
  title: "member list",
  run: async (context) => compareMembership(await context.facts, context.expectation?.members),
};

/**
 * Checks that each endpoint's etcd member list matches `expected`, and returns the pass or fail results.
 *
 * @param expected if omitted, the lists are compared with each other and with the endpoints
 */
export function compareMembership(
  facts: readonly MemberFacts[],
  expected?: readonly ExpectedMember[],
): Finding[] {
  const views = memberViews(facts);
  if (views.length === 0) return [skipped("no member returned its member list")];
  if (areInDifferentClusters(respondingMembers(facts))) return [differentClusters];
  if (expected === undefined) return compareViews(views, facts);

  const foreign = foreignCluster(expected, views);
  if (foreign !== undefined) return [foreign];

  const removed = removedMembers(views);
  const isRemoved = ({ endpoint }: { readonly endpoint?: Endpoint | undefined }): boolean =>
    removed.some((finding) => finding.endpoint === endpoint);
  const merged = mergeViews(views, (list) => differences(expected, list, facts));

  const findings = [
    ...removed,
    ...merged.filter((finding) => !isRemoved(finding)),
    ...facts.filter((fact) => !isRemoved(fact)).flatMap((fact) => compareOwnEntry(fact, expected)),
  ];
  return findings.length > 0 ? findings : [passed(`${expected.length} members`)];
}

/**
 * Returns a failure if the endpoints belong to the wrong cluster: no member in etcd's member lists matches an expected
 * member by name or peer URL.
 */
function foreignCluster(
  expected: readonly ExpectedMember[],
  views: readonly MemberView[],
): Finding | undefined {
  const members = listedMembers(views);
  const isKnown = ({ name, peerUrls }: ListedMember): boolean =>
    expected.some(
      (defined) => defined.name === name || defined.peerUrls.some((url) => peerUrls.includes(url)),
    );
  if (members.length === 0 || members.some(isKnown)) return undefined;
  return permanentFailure(
    `the endpoints belong to another cluster, with the members ${joinAnd(members.map(nameOf))}`,
    "Correct the endpoints.",
  );
}

/**
 * Returns a failure for each member that is missing from etcd's member `list`, is not expected in it, has never
 * started, or has the wrong peer URLs.
 */
function differences(
  expected: readonly ExpectedMember[],
  list: readonly ListedMember[],
  facts: readonly MemberFacts[],
): Finding[] {
  const findings: Finding[] = [];
  const recognized = new Set<string>();

  for (const defined of expected) {
    const { name, peerUrls } = defined;
    // A member that has never started has no name, so it is identified by its peer URLs.
    const member =
      list.find((candidate) => candidate.name === name) ??
      list.find((candidate) => candidate.name === "" && areSameUrls(candidate.peerUrls, peerUrls));
    if (member !== undefined) recognized.add(member.id);
    const finding = compareMember(defined, member);
    const endpoint = facts.find((fact) => fact.endpoint.label === name)?.endpoint;
    if (finding !== undefined) findings.push({ ...finding, endpoint });
  }

  for (const member of list.filter(({ id }) => !recognized.has(id))) {
    findings.push(
      failed(
        `${nameOf(member)} (${member.id}, ${member.peerUrls.join(",")}) is not in the definition`,
        `${UPDATE_DEFINITION} If the member must leave the cluster, run ${quotedCommand(`etcdctl member remove ${member.id}`)}.`,
      ),
    );
  }

  return findings;
}

/**
 * Returns a failure if an expected member is not listed, has never started, or has different peer URLs.
 *
 * @param member its entry in the member list; `undefined` if there is none
 */
function compareMember(
  { name, peerUrls }: ExpectedMember,
  member: ListedMember | undefined,
): Finding | undefined {
  if (member === undefined) {
    const add = hasDefinition() ? `run ${quotedCommand("up")}, which adds it` : "add it as a new member";
    return failed(`${name} is not in the member list`, `${UPDATE_DEFINITION} Otherwise, ${add}.`);
  }

  if (member.name === "") {
    return failed(
      `${name} is in the member list but has never started`,
      `Start it. If it does not join, check its log.${seeLogs()}`,
    );
  }

  if (areSameUrls(member.peerUrls, peerUrls)) return undefined;
  return permanentFailure(
    `${name} has the peer URLs ${member.peerUrls.join(",")}, expected ${peerUrls.join(",")}`,
    UPDATE_DEFINITION,
  );
}

/** Returns a failure if a member reports a different name or different client URLs than expected. */
function compareOwnEntry(
  { endpoint, status, memberList }: MemberFacts,
  expected: readonly ExpectedMember[],
): Finding[] {
  if (!status.ok || !memberList.ok) return [];

  // This uses the member's own list, because its peers can have stale values after it restarts.
  const entry = memberList.value.find(({ id }) => id === status.value.memberId);
  if (entry === undefined || entry.name === "") return [];
  if (entry.name !== endpoint.label) {
    const reason = `${endpoint.url} is the endpoint of ${entry.name}, expected ${endpoint.label}`;
    return [permanentFailure(reason, "Correct the endpoint or the member's name.", endpoint)];
  }

  const urls = expected.find(({ name }) => name === entry.name)?.clientUrls;
  if (urls === undefined || areSameUrls(entry.clientUrls, urls)) return [];
  const reason = `${entry.name} advertises the client URLs ${entry.clientUrls.join(",")}, expected ${urls.join(",")}`;
  return [permanentFailure(reason, UPDATE_DEFINITION, endpoint)];
}

const nameOf = ({ name }: ListedMember): string => (name === "" ? "an unstarted member" : name);

/**
 * Checks each endpoint's member list, and merges the findings into one list without duplicates. A finding that only
 * some endpoints report gets a suffix such as `(according to etcd-1)`.
 */
function mergeViews(views: readonly MemberView[], check: (list: MemberView["list"]) => Finding[]): Finding[] {
  const seen = views.flatMap(({ endpoint, list }) => check(list).map((finding) => ({ endpoint, finding })));
  return [...groupBy(seen, ({ finding }) => finding.reason)].map(([reason, same]) => {
    const labels = same.map(({ endpoint }) => endpoint.label);
    const seenBy = labels.length < views.length ? ` (according to ${joinAnd(labels)})` : "";
    return { ...same[0].finding, reason: `${reason}${seenBy}` };
  });
}

/**
 * Checks etcd's member lists when the expected members are unknown. Reports lists that disagree, and members that were
 * removed, have never started, or are not among the checked endpoints.
 */
function compareViews(views: readonly MemberView[], facts: readonly MemberFacts[]): Finding[] {
  const removed = removedMembers(views);
  const others = views.filter(({ endpoint }) => !removed.some((finding) => finding.endpoint === endpoint));
  const members = listedMembers(others);
  const started = members.filter(({ name }) => name !== "");

  const findings = [
    ...removed,
    ...compareLists(others),
    ...members.filter(({ name }) => name === "").map((member) => neverStarted(member)),
    ...uncheckedMembers(started, facts),
  ];
  return findings.length > 0 ? findings : [passed(counted(members.length, "member"))];
}

function compareLists(views: readonly MemberView[]): Finding[] {
  const groups = groupLabels(views, ({ list }) => list.map(asInInitialCluster).sort().join(","));
  if (groups.size < 2) return [];
  const details = describeGroups(groups);
  return [
    failed(
      `the member lists differ (${details})`,
      `This is normal just after a change. If it persists, a member is partitioned or was started with --force-new-cluster: check the members' logs.${seeLogs()}`,
    ),
  ];
}

function asInInitialCluster({ id, name, peerUrls }: ListedMember): string {
  const label = name === "" ? id : name;
  const entries = peerUrls.toSorted().map((url) => `${label}=${url}`);
  return entries.join(",");
}

function neverStarted({ id, peerUrls, isLearner }: ListedMember): Finding {
  const subject = isLearner ? "a learner" : "a member";
  return {
    // A voting member that does not run reduces the failure tolerance, a learner does not.
    outcome: isLearner ? "warned" : "failed",
    reason: `${subject} that has never started is in the member list (${id}, ${peerUrls.join(",")})`,
    remedy: `Start it, or run ${quotedCommand(`etcdctl member remove ${id}`)}.`,
  };
}

/** Warns about members in etcd's member list that were not checked, because no given endpoint belongs to them. */
function uncheckedMembers(members: readonly ListedMember[], facts: readonly MemberFacts[]): Finding[] {
  const answered = new Set(facts.flatMap(({ status }) => (status.ok ? [status.value.memberId] : [])));
  const silent = facts.filter(({ status }) => !status.ok).map(({ endpoint }) => endpoint.url);
  const missing = members.filter(({ id }) => !answered.has(id));

  const isAt = ({ clientUrls }: ListedMember, endpoint: string): boolean =>
    clientUrls.some((url) => haveSameAddress(url, endpoint));
  const unknown = missing.filter((member) => !silent.some((endpoint) => isAt(member, endpoint)));
  // Endpoints that do not respond may belong to these members, even if they advertise other URLs.
  const elsewhere = silent.filter((endpoint) => !missing.some((member) => isAt(member, endpoint)));
  if (unknown.length <= elsewhere.length) return [];

  const [is, was] = unknown.length === 1 ? ["is", "was"] : ["are", "were"];
  const what = elsewhere.length === 0 ? `${was} not checked` : "responded at none of the endpoints";
  const urls = members.flatMap(({ clientUrls }) => clientUrls.slice(0, 1));
  return [
    warned(
      `${joinAnd(unknown.map(({ name }) => name))} ${is} in the member list, but ${what}`,
      `Check all members: --endpoints ${urls.map(quoteForShell).join(",")}.`,
    ),
  ];
}

/** The member list that one member returned. */
interface MemberView {
  readonly endpoint: Endpoint;
  /** The member's status; `undefined` if the member did not return it. */
  readonly status: MemberStatus | undefined;
  readonly list: readonly ListedMember[];
}

/** Returns etcd's member list as each endpoint sees it. Omits endpoints that did not return the list. */
function memberViews(facts: readonly MemberFacts[]): MemberView[] {
  return facts.flatMap(({ endpoint, status, memberList }) =>
    memberList.ok ? [{ endpoint, status: status.ok ? status.value : undefined, list: memberList.value }] : [],
  );
}

/** Returns the union of the member lists that the endpoints returned, deduplicated by member ID. */
function listedMembers(views: readonly MemberView[]): ListedMember[] {
  return [...new Map(views.flatMap(({ list }) => list).map((member) => [member.id, member])).values()];
}

const progressOf = (status: MemberView["status"]): bigint =>
  status?.raftAppliedIndex ?? status?.raftIndex ?? 0n;

/** Returns a failure for each member that still responds although it was removed from the cluster. */
function removedMembers(views: readonly MemberView[]): Finding[] {
  return views.flatMap((view): Finding[] => {
    const { endpoint, status } = view;
    if (status === undefined) return [];

    // Another member's list counts only if that member is further ahead in the Raft log, because an older list could
    // date from before this member was added.
    const without = views.filter(
      (other) =>
        !other.list.some(({ id }) => id === status.memberId) &&
        (other === view || progressOf(other.status) > progressOf(status)),
    );
    if (without.length === 0) return [];

    const source = without.includes(view)
      ? "its own member list"
      : joinAnd(without.map((other) => other.endpoint.label));
    return [
      failed(
        `responds as member ${status.memberId}, which was removed (according to ${source})`,
        "Stop it. To use it again, add it as a new member, with an empty data directory.",
        endpoint,
      ),
    ];
  });
}
