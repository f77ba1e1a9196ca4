import { joinAnd } from "../../common/messages";
import { areSameUrls } from "../addresses";
import { advisedCommand, passed, warned, type Check, type Finding } from "../check";
import type { ClusterExpectation, DefinedCluster } from "../options";

type DefinedMember = DefinedCluster["members"][number];

const deployOrRevert = (expectation: ClusterExpectation): string =>
  `Deploy the change with ${advisedCommand("up", expectation)}, or revert it.`;

export const definition: Check = {
  id: "definition",
  title: "drift from the definition",
  skip: ({ expectation }) =>
    expectation?.defined === undefined ? "no definition to compare with" : undefined,
  // eslint-disable-next-line @typescript-eslint/require-await -- this check sends no request
  run: async ({ expectation }) =>
    expectation?.defined === undefined ? [] : compareWithDefinition(expectation, expectation.defined),
};

/** Reports changes to the definition since the deploy. */
export function compareWithDefinition(
  deployed: Pick<ClusterExpectation, "members" | "release" | "learners" | "joining">,
  defined: DefinedCluster,
): Finding[] {
  const changes = [
    ...changedMembers([...deployed.members, ...(deployed.joining ?? [])], defined.members),
    ...changedLearners(deployed, defined),
  ];
  if (deployed.release !== defined.release)
    changes.push(`etcd.release ${changedFrom(deployed.release, defined.release)}`);
  const findings = compareSettings(deployed.members, defined.members, deployOrRevert(deployed));
  if (changes.length > 0)
    findings.unshift(
      warned(
        `${defined.source} has changed since the deploy: ${changes.join("; ")}`,
        deployOrRevert(deployed),
      ),
    );
  return findings.length === 0 ? [passed("none")] : findings;
}

const changedFrom = (before?: string, now?: string): string =>
  `changed from ${before ?? "unset"} to ${now ?? "unset"}`;

/** Reports settings that the running members do not have yet. On AWS, a deploy does not change running members. */
function compareSettings(
  deployed: readonly DefinedMember[],
  defined: readonly DefinedMember[],
  remedy: string,
): Finding[] {
  const members = defined.flatMap(({ name, settings: now }) => {
    const running = deployed.find((member) => member.name === name);
    return running === undefined || now === undefined ? [] : [{ name, before: running.settings, now }];
  });
  const unknown = members.filter(({ before }) => before === undefined).map(({ name }) => name);
  const known = members.flatMap(({ name, before, now }) =>
    before === undefined ? [] : [{ name, before, now }],
  );
  const keys = new Set(known.flatMap(({ before, now }) => [...Object.keys(before), ...Object.keys(now)]));
  const changes = [...keys].flatMap((key): string[] => {
    const changed = known.filter(({ before, now }) => before[key] !== now[key]);
    if (changed.length === 0) return [];
    const values = new Set(changed.map(({ before, now }) => changedFrom(before[key], now[key])));
    // Ports and certificates are different for each member.
    const change = `${key} ${values.size === 1 ? [...values].join() : "changed"}`;
    return [
      changed.length === members.length ? change : `${change} (${joinAnd(changed.map(({ name }) => name))})`,
    ];
  });
  const findings: Finding[] = [];
  if (changes.length > 0)
    findings.push(warned(`the members were started with other settings: ${changes.join("; ")}`, remedy));
  if (unknown.length > 0)
    findings.push(
      warned(
        `the settings of ${joinAnd(unknown)} were not recorded, so changes to them are unknown`,
        "`cdktf-etcd up` records them; for a local member, when it starts the next time.",
      ),
    );
  return findings;
}

function changedMembers(deployed: readonly DefinedMember[], defined: readonly DefinedMember[]): string[] {
  const gone = deployed.filter(({ name }) => !defined.some((member) => member.name === name));
  const added = defined.filter(({ name }) => !deployed.some((member) => member.name === name));
  const renamed = gone.flatMap((from) => {
    const to = added.find(
      (member) => member.endpoint === from.endpoint && areSameUrls(member.peerUrls, from.peerUrls),
    );
    return to === undefined ? [] : [{ from, to }];
  });
  const isRenamed = (member: DefinedMember): boolean =>
    renamed.some(({ from, to }) => from === member || to === member);
  return [
    ...renamed.map(({ from, to }) => `${from.name} was renamed to ${to.name}`),
    ...added.filter((member) => !isRenamed(member)).map(({ name }) => `${name} was added`),
    ...gone.filter((member) => !isRenamed(member)).map(({ name }) => `${name} was removed`),
    ...deployed.flatMap((before) => {
      const now = defined.find(({ name }) => name === before.name);
      return now === undefined ? [] : changedUrls(before, now);
    }),
  ];
}

/** Only for members that are in both: `changedMembers` reports new and removed members. */
function changedLearners(
  deployed: Pick<ClusterExpectation, "members" | "learners">,
  defined: DefinedCluster,
): string[] {
  return defined.members.flatMap(({ name }): string[] => {
    if (!deployed.members.some((before) => before.name === name)) return [];
    const was = deployed.learners?.includes(name) ?? false;
    const is = defined.learners?.includes(name) ?? false;
    if (was === is) return [];
    return [is ? `${name} is declared as a learner` : `${name} is no longer declared as a learner`];
  });
}

function changedUrls(before: DefinedMember, now: DefinedMember): string[] {
  const changes: string[] = [];
  if (before.endpoint !== now.endpoint)
    changes.push(`${now.name}'s endpoint ${changedFrom(before.endpoint, now.endpoint)}`);
  if (!areSameUrls(before.peerUrls, now.peerUrls))
    changes.push(`${now.name}'s peer URLs ${changedFrom(before.peerUrls.join(), now.peerUrls.join())}`);
  return changes;
}
