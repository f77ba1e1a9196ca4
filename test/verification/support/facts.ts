/** Responses of a simulated cluster, as plain data. */
import { EndpointProblem, parseEndpoints } from "../../../lib/client";
import type { MemberFacts, ListedMember, MemberStatus } from "../../../lib/client/member-status";
import type { ExpectedMember } from "../../../lib/verification";
import type { Check, CheckContext, Finding } from "../../../lib/verification/check";

interface TestMember extends ExpectedMember {
  readonly clientUrls: readonly string[];
  /** @default true */
  readonly isChecked?: boolean;
}

/** etcd-1, etcd-2 and etcd-3 on different machines. */
export const threeMembers: readonly TestMember[] = [1, 2, 3].map((number) => ({
  name: `etcd-${number}`,
  endpoint: `https://10.0.0.${number}:2379`,
  peerUrls: [`https://10.0.0.${number}:2380`],
  clientUrls: [`https://10.0.0.${number}:2379`],
}));

/** ID of the member with this index. */
const idOf = (index: number): string => `a${index}`;

/** The member list of a cluster with these members. */
export function listOf(members: readonly TestMember[]): ListedMember[] {
  return members.map(({ name, peerUrls, clientUrls }, index) => ({
    id: idOf(index),
    name,
    peerUrls,
    clientUrls,
    isLearner: false,
  }));
}

/** Responses of healthy members with the same member list. */
export function factsOf(members: readonly TestMember[] = threeMembers): MemberFacts[] {
  const memberList = { ok: true, value: listOf(members) } as const;
  return members.flatMap(({ name, endpoint: url, isChecked = true }, index): MemberFacts[] => {
    const [endpoint] = parseEndpoints({ expectation: { members: [{ name, endpoint: url }] } });
    if (endpoint === undefined || !isChecked) return [];
    return [{ endpoint, status: { ok: true, value: statusOf(idOf(index)), tookMs: 1 }, memberList }];
  });
}

function statusOf(memberId: string): MemberStatus {
  return {
    clusterId: "c1",
    memberId,
    leaderId: idOf(0),
    isLeader: memberId === idOf(0),
    isLearner: false,
    version: "3.5.34",
    dbSizeBytes: 25_000,
    dbSizeInUseBytes: 25_000,
    raftTerm: 2n,
    raftIndex: 10n,
    raftAppliedIndex: 10n,
    revision: 1n,
    alarms: [],
    errors: [],
  };
}

/** The response with changes in the status. */
export function withStatus(facts: MemberFacts, change: Partial<MemberStatus>): MemberFacts {
  const { status } = facts;
  return status.ok ? { ...facts, status: { ...status, value: { ...status.value, ...change } } } : facts;
}

/** The response with another member list. */
export const withMemberList = (facts: MemberFacts, value: readonly ListedMember[]): MemberFacts => ({
  ...facts,
  memberList: { ok: true, value },
});

/** The same member without a response. */
export function withoutResponse(facts: MemberFacts): MemberFacts {
  const problem = new EndpointProblem("refused", "connection refused", { detail: "ECONNREFUSED" });
  return { ...facts, status: { ok: false, problem, tookMs: 1 }, memberList: { ok: false, problem } };
}

/** `failed etcd-1: its reason` */
export const describeFindings = (findings: readonly Finding[]): string[] =>
  findings.map(({ outcome, endpoint, reason }) =>
    [outcome, ...(endpoint === undefined ? [] : [endpoint.label])].join(" ").concat(`: ${reason}`),
  );

/** For a cluster without a definition. */

/** Runs a check that only needs the responses. */
export async function run(check: Check, facts: readonly MemberFacts[]): Promise<string[]> {
  const context = { facts: Promise.resolve(facts), members: [] } as unknown as CheckContext;
  return describeFindings(await check.run(context));
}
