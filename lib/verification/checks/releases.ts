import type { MemberStatus } from "../../client/member-status";
import {
  compareReleases,
  LINE,
  minorVersion,
  newestPinned,
  OLDEST_SUPPORTED_RELEASE,
  isRelease,
  parseReleaseOrLine,
  parseVersion,
  RELEASE_LINES,
  releasesBetween,
  type ReportedVersion,
} from "../../cluster/etcd-release";
import { hasDefinition, quotedCommand } from "../../common/advice";
import { joinAnd } from "../../common/messages";
import {
  areInDifferentClusters,
  checkTogether,
  differentClusters,
  failed,
  groupLabels,
  passed,
  permanentFailure,
  skipped,
  warned,
  type Check,
  type Finding,
} from "../check";

export const release: Check = {
  id: "release",
  title: "pinned release",
  skip: ({ expectation }) => (expectation?.release === undefined ? "no release pinned" : undefined),
  run: checkTogether((members, { expectation }) => {
    const pinned = expectation?.release?.replace(/^v/, "") ?? "";
    const isExpected = (version: string): boolean =>
      LINE.test(pinned) ? version.startsWith(`${pinned}.`) : version === pinned;
    const wrong = members.filter(({ status }) => !isExpected(status.version));
    if (wrong.length === 0) return [passed(pinned)];

    const [oldest] = members
      .flatMap(({ status }) => parseVersion(status.version)?.release ?? [])
      .sort(compareReleases);
    return wrong.map(({ endpoint, status: { version } }) => {
      const reason = `runs ${version}, expected ${pinned}`;
      if (expectation?.isRollPending === true) {
        return { ...warned(reason, `Run ${quotedCommand("roll")}.`), endpoint };
      }
      return permanentFailure(reason, adviceToInstall(pinned, version, oldest), endpoint);
    });
  }),
};

/**
 * Returns advice for a member that runs `version` instead of the pinned release.
 *
 * @param oldest the oldest release in the cluster
 */
function adviceToInstall(pinned: string, version: string, oldest: string | undefined): string {
  const up = quotedCommand("up");
  const advice = hasDefinition()
    ? `Run ${up} to install ${pinned}. To keep ${version}, first set etcd.release to it.`
    : `Install ${pinned} and restart the member, one member at a time. Or pin ${version}.`;
  const isComparable = isRelease(pinned) || LINE.test(pinned);
  if (oldest === undefined || !isComparable) return advice;

  if (compareReleases(minorVersion(pinned), minorVersion(oldest)) < 0) {
    const pin = hasDefinition() ? `Set etcd.release to ${version}, and run ${up}` : `Pin ${version}`;
    return `${pin}: the older etcd ${pinned} cannot read its data.`;
  }
  return `${firstUpgrade(oldest, pinned)}${advice}`;
}

/** An etcd version, and the names of the members that run it. */
interface Running extends ReportedVersion {
  /** The etcd version string as the members report it, e.g. `3.5.21`. */
  readonly text: string;
  readonly labels: readonly string[];
}

export const knownReleases: Check = {
  id: "known-releases",
  title: "release support",
  run: checkTogether((members, context) => {
    if (areInDifferentClusters(members)) return [differentClusters];

    const groups = groupLabels(members, ({ status }) => status.version);
    const running = [...groups].flatMap(([text, labels]): Running[] => {
      const version = parseVersion(text);
      return version === undefined ? [] : [{ ...version, text, labels }];
    });
    const unknown = [...groups.keys()]
      .filter((text) => parseVersion(text) === undefined)
      .map((text): Finding => skipped(`${text} is not a release number`));
    if (running.length === 0) return unknown;

    const expected = context.expectation?.release;
    const findings = checkReleases(running, expected !== undefined && !LINE.test(expected));
    const downgrade = unfinishedDowngrade(members);
    if (downgrade === undefined) return [...findings, ...unknown];
    return [downgrade, ...findings.filter(({ outcome }) => outcome !== "passed"), ...unknown];
  }),
};

/** Returns a failure if an etcd downgrade is enabled, but a member does not run the target version yet. */
function unfinishedDowngrade(members: readonly { readonly status: MemberStatus }[]): Finding | undefined {
  // etcd ends a downgrade by itself once all members run the target version.
  const [target] = members.flatMap(({ status: { version, downgradeTarget = "" } }) => {
    const line = isRelease(downgradeTarget) ? minorVersion(downgradeTarget) : undefined;
    return line === undefined || version.startsWith(`${line}.`) ? [] : line;
  });
  if (target === undefined) return undefined;

  return failed(
    `a downgrade to etcd ${target} is not finished, so no member with a later version can join`,
    hasDefinition()
      ? `Run ${quotedCommand("up")}. It finishes the downgrade if etcd.release is a ${target} release, and otherwise cancels it.`
      : `Restart the members with etcd ${target}, one at a time, or run ${quotedCommand("etcdctl downgrade cancel")}.`,
  );
}

/** Checks the etcd versions that the members run, and reports mixed, unsupported, unsafe and pre-release versions. */
export function checkReleases(running: readonly Running[], isPinned: boolean): Finding[] {
  const findings = [
    ...mixedReleases(running, isPinned),
    ...running.flatMap((version) => problemsOf(version, running.length > 1)),
  ];
  const details = joinAnd(running.map(({ text }) => text));
  return findings.length > 0 ? findings : [passed(details)];
}

/**
 * Returns a warning if the members run different etcd releases, or a failure if they are more than one minor version
 * apart, which etcd does not support: https://etcd.io/docs/v3.6/upgrades/upgrading-etcd/
 *
 * @param isPinned whether the user expects an exact release. If so, the warning is omitted, because a separate check
 * reports members that run a different one.
 */
function mixedReleases(running: readonly Running[], isPinned: boolean): Finding[] {
  const [oldest, newest] = [...running]
    .sort((a, b) => compareReleases(a.release, b.release) || Number(b.isPreRelease) - Number(a.isPreRelease))
    .filter((_, index, all) => index === 0 || index === all.length - 1);
  if (oldest === undefined || newest === undefined) return [];

  const details = running.map(({ text, labels }) => `${joinAnd(labels)}: ${text}`).join("; ");
  const from = parseReleaseOrLine(oldest.release);
  const to = parseReleaseOrLine(newest.release);
  if (from.major !== to.major || to.minor - from.minor > 1) {
    return [
      failed(
        `the members run incompatible releases (${details})`,
        `Downgrade the members on ${minorVersion(newest.release)} to their previous release. ${upgradePath(oldest.release)}.`,
      ),
    ];
  }

  // The check `release` reports members that do not run the pinned release.
  if (isPinned) return [];
  return [
    warned(
      `the members run different releases (${details})`,
      `${firstUpgrade(oldest.release, newest.release)}Finish the upgrade to ${newest.text}, one member at a time, and pin the release.`,
    ),
  ];
}

function problemsOf({ text, release: number, isPreRelease, labels }: Running, isMixed: boolean): Finding[] {
  const where = isMixed ? ` on ${joinAnd(labels)}` : "";
  const ended = endOfSupport(number);

  const findings: Finding[] = [];
  if (isWithin(number, "3.5.0", "3.5.3")) findings.push(losesWrites(`${text}${where}`));
  if (ended !== undefined) findings.push(warned(`${ended.what}: ${text}${where}`, ended.remedy));
  if (isPreRelease) findings.push(warned(`${text}${where} is a pre-release`, "Use a stable release."));
  return findings;
}

const isWithin = (version: string, from: string, fixedIn: string): boolean =>
  compareReleases(version, from) >= 0 && compareReleases(version, fixedIn) < 0;

/**
 * Returns a failed check result for etcd 3.5.0 to 3.5.2, which can lose writes. The etcd project advises against these
 * releases in production.
 */
const losesWrites = (subject: string): Finding =>
  permanentFailure(
    `etcd ${subject} can lose confirmed writes on a member that is killed under load (https://github.com/etcd-io/etcd/blob/main/Documentation/postmortems/v3.5-data-inconsistency.md)`,
    "Upgrade to the latest 3.5 release.",
  );

/**
 * The etcd version ranges with known vulnerabilities that let users bypass permission checks:
 * https://github.com/etcd-io/etcd/security/advisories/GHSA-xg4h-6gfc-h4m8, CVE-2026-33343, CVE-2026-33413 and
 * CVE-2026-44283.
 */
const PERMISSION_BYPASS = [
  // During a NOSPACE alarm, releases before 3.5.36 also skip the permission checks for deletes, users and roles:
  // https://github.com/etcd-io/etcd/pull/22386
  // Before 3.5.37 and 3.6.18, a read with an empty `range_end` returns all later keys, but needs permission only for
  // the first. We know of no advisory: see `mkGteRange` in server/etcdserver, and test/verification/patches.drills.ts.
  { from: "3.4.0", fixedIn: "3.5.37" },
  { from: "3.6.0", fixedIn: "3.6.18" },
  { from: "3.7.0", fixedIn: "3.7.1" },
];

/** Returns a warning if the etcd version in `text` has a known vulnerability that lets users bypass permissions. */
export function permissionBypass(text: string): Finding[] {
  const version = parseVersion(text);
  if (version === undefined) return [];
  return PERMISSION_BYPASS.filter(({ from, fixedIn }) => isWithin(version.release, from, fixedIn)).map(
    ({ fixedIn }) =>
      warned(
        `etcd ${text} lets users act beyond their permissions`,
        `In production, upgrade to ${fixedIn} or later: see docs/security.md#old-releases.`,
      ),
  );
}

/** Advice that applies to every upgrade: https://etcd.io/docs/v3.6/upgrades/upgrading-etcd/ */
const UPGRADE_RULES = "Save a snapshot first, and upgrade one minor version and one member at a time";

/**
 * Returns the message and the upgrade advice for a release that is no longer supported.
 *
 * @returns undefined if the release is supported, or newer than the releases known here
 */
export function endOfSupport(
  version: string,
): { readonly what: string; readonly remedy: string } | undefined {
  if (compareReleases(version, OLDEST_SUPPORTED_RELEASE) >= 0) return undefined;
  return {
    what: `etcd ${minorVersion(version)} is no longer supported (https://etcd.io/docs/v3.6/op-guide/versioning/)`,
    remedy: `${upgradePath(version)}.`,
  };
}

/** Returns advice for upgrading from this etcd version to the next minor version that cdktf-etcd knows. */
export function upgradePath(version: string): string {
  const target = RELEASE_LINES.find((line) => compareReleases(minorVersion(version), line) < 0);
  if (target === undefined) return UPGRADE_RULES;
  const release = newestPinned(target) ?? target;
  return `Upgrade to ${[...releasesBetween(version, release), release].join(", then to ")}. ${UPGRADE_RULES}`;
}

/** Returns a sentence that names the intermediate etcd releases needed to upgrade `from` to `to`; "" if none. */
function firstUpgrade(from: string, to: string): string {
  const between = releasesBetween(from, to);
  if (between.length === 0) return "";
  return `First upgrade all members on ${from} to ${between.join(", then to ")}. `;
}
