import { compareReleases, minorVersion, type ReleaseLine } from "../etcd-release";
import type { ValueType } from "../value-types";

/** An etcd setting. */
export interface SettingRow<V, I = V> {
  readonly type: ValueType<V, I>;
  /** The default of this package, which is always written. Without it, etcd's default applies. */
  readonly ownDefault?: NoInfer<V>;
  /** The default for local members, if it differs. */
  readonly localDefault?: NoInfer<V>;
  /** Names in etcd. Each release knows at most one of them. */
  readonly names: readonly EtcdName[];
}

/**
 * A row of the table. The comment above it describes the setting to users.
 *
 * @param names the name of an environment variable for all releases, or the result of e.g. {@link variable}
 */
export function setting<V, I>(
  names: `ETCD_${string}` | EtcdName | readonly EtcdName[],
  type: ValueType<V, I>,
  defaults: Pick<SettingRow<V, I>, "ownDefault" | "localDefault"> = {},
): SettingRow<V, I> {
  const all = typeof names === "string" ? variable(names) : names;
  return { type, ...defaults, names: [all].flat() };
}

interface KnownFrom {
  /**
   * First release that supports this name. With backports, there is one release for each line: with
   * `["3.4.20", "3.5.5"]`, 3.4.23 knows it, 3.5.4 does not, and 3.6 does.
   */
  readonly since: readonly string[];
  /** Last line that knows it. */
  readonly until?: ReleaseLine;
}

/** A name that etcd gives a setting: an environment variable, or a gate inside `ETCD_FEATURE_GATES`. */
export type EtcdName = KnownFrom & ({ readonly variable: `ETCD_${string}` } | { readonly gate: string });

const FIRST = ["3.4.0"] as const;

export function variable(
  name: `ETCD_${string}`,
  since: readonly string[] = FIRST,
  until?: ReleaseLine,
): EtcdName {
  return { variable: name, since, ...(until === undefined ? {} : { until }) };
}

/**
 * 3.6 gave the experimental flags their final names, and 3.7 dropped the old ones
 * (https://etcd.io/docs/v3.6/upgrades/upgrade_3_6/#flags-deprecated). On 3.6 only the new one is used: there the old
 * one logs a deprecation warning, and some old ones conflict with the new one.
 */
export function promotedVariable(name: string, since: readonly string[] = FIRST): readonly EtcdName[] {
  return [variable(`ETCD_EXPERIMENTAL_${name}`, since, "3.5"), variable(`ETCD_${name}`, ["3.6.0"])];
}

/** Like {@link promotedVariable}, for the flags that became feature gates. */
export function variableThenGate(
  name: `ETCD_${string}`,
  gate: string,
  since: readonly string[] = FIRST,
): readonly EtcdName[] {
  return [variable(name, since, "3.5"), { gate, since: ["3.6.0"] }];
}

/**
 * Whether a release accepts this name.
 *
 * @param release a release (`3.5.16`), or a line (`3.5`) for the newest release of it
 */
export function knows(name: EtcdName, release: string): boolean {
  if (name.until !== undefined && compareReleases(release, name.until) > 0) return false;
  // Not `releaseLine`, which returns the newest known line for newer releases.
  const inTheSameLine = name.since.find((first) => minorVersion(first) === minorVersion(release));
  if (inTheSameLine !== undefined) return compareReleases(release, inTheSameLine) >= 0;
  return name.since.every((first) => compareReleases(release, first) > 0);
}
