import { addressOf, type Endpoint } from "../../client";
import { joinAnd } from "../../common/messages";
import { areSameUrls, isLoopback, isUnspecified } from "../addresses";
import {
  failed,
  passed,
  permanentFailure,
  skipped,
  warned,
  type Check,
  type CheckContext,
  type Finding,
} from "../check";
import { groupBy } from "../group-by";
import type { ExpectedMember } from "../options";
import type { ListedMember, MemberFacts } from "../probes/member-status";

/** A member of the member list, with the endpoint at which it responded. */
interface Advertising {
  readonly member: ListedMember;
  readonly endpoint: Endpoint | undefined;
  readonly expected: ExpectedMember | undefined;
}

const setClientUrls =
  "Set `--advertise-client-urls` to an address that clients can reach, and restart the member.";
const setPeerUrls = "Correct it with `etcdctl member update`, one member at a time.";

export const advertisedUrls: Check = {
  id: "advertised-urls",
  title: "advertised URLs",
  run: async ({ facts, members, expectation }: CheckContext) => {
    const findings = checkUrls(await facts, expectation?.members ?? []);
    const metrics = await Promise.all(members.map((member) => member.metrics()));
    const balancers = metrics.flatMap((answer, index) =>
      !answer.ok && answer.problem.kind === "load-balancer"
        ? [warned(answer.problem.message, answer.problem.remedy, members[index]?.endpoint)]
        : [],
    );
    // The other remarks can be about a different member.
    return balancers.length === 0
      ? findings
      : [...balancers, ...findings.filter(({ outcome }) => outcome === "failed")];
  },
};

/** Checks the URLs in the member list without connecting to them. */
export function checkUrls(facts: readonly MemberFacts[], expected: readonly ExpectedMember[]): Finding[] {
  const all = advertising(facts, expected);
  if (all.length === 0) return [skipped("no member returned its member list")];
  // Loopback URLs are fine if all members run on this machine.
  const isLocal = facts.every(({ endpoint, status }) => !status.ok || isLoopback(endpoint.serverName));
  const findings = [
    ...all.flatMap((one) => [
      ...checkClientUrls(one, isLocal),
      ...checkScheme(one),
      ...compareWithDefinition(one),
      ...checkPeerUrls(one, all),
    ]),
    ...duplicateUrls(all, "client"),
    ...duplicateUrls(all, "peer"),
    ...mixedPeerSchemes(all),
  ];
  return findings.length > 0 ? findings : [passed(isLocal ? "all on this machine" : "no problems found")];
}

/** Every started member once, with the URLs that it reports itself if possible. */
function advertising(facts: readonly MemberFacts[], expected: readonly ExpectedMember[]): Advertising[] {
  const all = new Map<string, Advertising>();
  const lists = facts.flatMap(({ memberList }) => (memberList.ok ? memberList.value : []));
  for (const member of lists) {
    if (all.has(member.id) || member.name === "") continue;
    const own = facts.find(({ status }) => status.ok && status.value.memberId === member.id);
    const ownEntry =
      own?.memberList.ok === true ? own.memberList.value.find(({ id }) => id === member.id) : undefined;
    all.set(member.id, {
      member: ownEntry ?? member,
      endpoint: own?.endpoint,
      expected: expected.find(({ name }) => name === member.name),
    });
  }
  return [...all.values()];
}

function checkClientUrls({ member, endpoint }: Advertising, isLocal: boolean): Finding[] {
  const { clientUrls, name } = member;
  if (isLocal) return [];
  if (clientUrls.length === 0) return [failed(`${name} advertises no client URL`, setClientUrls, endpoint)];
  // A warning if there is also a good URL, because clients try the next one.
  const report = clientUrls.some((url) => unreachable(url) === undefined) ? warned : failed;
  return clientUrls.flatMap((url) => {
    const why = unreachable(url);
    if (why === undefined) return [];
    return [report(`${name} advertises the client URL ${url}, ${why}`, setClientUrls, endpoint)];
  });
}

/** Reports a member that responds over TLS but advertises plain text, or the reverse. */
function checkScheme({ member, endpoint, expected }: Advertising): Finding[] {
  if (endpoint === undefined || member.clientUrls.length === 0) return [];
  const { protocol } = new URL(endpoint.url);
  if (member.clientUrls.some((url) => schemeIn(url) === protocol)) return [];
  const reason = `${member.name} responds at ${endpoint.url} but advertises ${joinAnd(member.clientUrls)}`;
  // Without a definition, the endpoint may be a proxy that adds TLS.
  const report = expected === undefined ? warned : failed;
  return [report(reason, setClientUrls, endpoint)];
}

function compareWithDefinition({ member, endpoint, expected }: Advertising): Finding[] {
  if (expected?.clientUrls === undefined || areSameUrls(member.clientUrls, expected.clientUrls)) return [];
  const urls = member.clientUrls.length === 0 ? "none" : member.clientUrls.join(",");
  return [
    permanentFailure(
      `${member.name} advertises the client URLs ${urls}, expected ${expected.clientUrls.join(",")}`,
      "Correct the definition, or the member's `--advertise-client-urls` and restart it.",
      endpoint,
    ),
  ];
}

function checkPeerUrls({ member, endpoint }: Advertising, all: readonly Advertising[]): Finding[] {
  const isElsewhere = all.some(
    (other) => other.member !== member && other.member.peerUrls.some((url) => unreachable(url) === undefined),
  );
  if (!isElsewhere) return [];
  return member.peerUrls.flatMap((url): Finding[] => {
    const why = unreachable(url);
    if (why === undefined) return [];
    return [
      failed(
        `${member.name} has the peer URL ${url}, ${why}, while other members are on other machines`,
        setPeerUrls,
        endpoint,
      ),
    ];
  });
}

/** Reports URLs that several members advertise. */
function duplicateUrls(all: readonly Advertising[], kind: "client" | "peer"): Finding[] {
  const advertised = all.flatMap(({ member: { name, clientUrls, peerUrls } }) =>
    [...new Set(kind === "client" ? clientUrls : peerUrls)].map((url) => ({ name, url })),
  );
  const remedy = kind === "client" ? setClientUrls : setPeerUrls;
  return [...groupBy(advertised, ({ url }) => url)]
    .filter(([, same]) => same.length > 1)
    .map(([url, same]) =>
      failed(`${joinAnd(same.map(({ name }) => name))} have the same ${kind} URL ${url}`, remedy),
    );
}

function mixedPeerSchemes(all: readonly Advertising[]): Finding[] {
  const inClear = all.filter(({ member }) => member.peerUrls.some((url) => schemeIn(url) === "http:"));
  if (inClear.length === 0 || inClear.length === all.length) return [];
  return [
    warned(
      `the peer URLs of ${joinAnd(inClear.map(({ member }) => member.name))} do not use TLS, but those of other members do`,
      "Finish the migration to TLS: set `https://` peer URLs, one member at a time.",
    ),
  ];
}

function unreachable(url: string): string | undefined {
  // Other URLs, such as Unix sockets, have no host.
  if (!URL.canParse(url) || !/^https?:/.test(url)) return undefined;
  const { host } = addressOf(url);
  if (isLoopback(host)) return "which is a loopback address";
  return isUnspecified(host) ? "which clients cannot connect to" : undefined;
}

const schemeIn = (url: string): string => /^[a-z]+:/.exec(url)?.[0] ?? "";
