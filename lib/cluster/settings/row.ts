import type * as z from "zod";
import { compareReleases, OLDEST_SUPPORTED_RELEASE, type ReleaseLine } from "../etcd-release";
import { formatDuration } from "../units";
import { duration, type Range } from "../value-types";

/** An etcd setting. */
export interface SettingRow<V, I = V> {
  readonly type: z.ZodType<V, I>;
  /** Writes a value for etcd. The default is `String`, which separates the items of a list by commas. */
  readonly format?: (value: NoInfer<V>) => string;
  /** The default of this package, which is always written. Without it, etcd's default applies. */
  readonly ownDefault?: NoInfer<V>;
  /** The default for local members, if it differs. */
  readonly localDefault?: NoInfer<V>;
  /** Names in etcd, oldest first. Each release knows at most one of them. */
  readonly names: readonly EtcdName[];
}

/**
 * Creates a row of the settings table. The comment above each call describes the setting to users.
 *
 * @param names the name of an environment variable for all releases, or the result of e.g. {@link variable}
 */
export function setting<V, I>(
  names: `ETCD_${string}` | EtcdName | readonly EtcdName[],
  type: z.ZodType<V, I>,
  options: Pick<SettingRow<V, I>, "format" | "ownDefault" | "localDefault"> = {},
): SettingRow<V, I> {
  const all = typeof names === "string" ? variable(names) : names;
  return { type, ...options, names: [all].flat() };
}

/** Creates the row for a duration that etcd takes in Go's syntax. etcd's oldest settings take a number instead. */
export function durationSetting(names: Parameters<typeof setting>[0], range?: Range) {
  return setting(names, duration(range), { format: formatDuration });
}

interface KnownFrom {
  /** First release that supports this name. */
  readonly since: string;
  /** Last minor version that supports this name. */
  readonly until?: ReleaseLine;
}

/** A name that etcd gives a setting: an environment variable, or a gate inside `ETCD_FEATURE_GATES`. */
export type EtcdName = KnownFrom & ({ readonly variable: `ETCD_${string}` } | { readonly gate: string });

export function variable(
  name: `ETCD_${string}`,
  since = OLDEST_SUPPORTED_RELEASE,
  until?: ReleaseLine,
): EtcdName {
  return { variable: name, since, ...(until === undefined ? {} : { until }) };
}

/**
 * Returns the names of a formerly experimental setting: `ETCD_EXPERIMENTAL_<name>` in 3.5, then `ETCD_<name>`. 3.6 gave
 * the experimental flags their final names, and 3.7 dropped the old ones
 * (https://etcd.io/docs/v3.6/upgrades/upgrade_3_6/#flags-deprecated). On 3.6 only the new one is used: there the old
 * one logs a deprecation warning, and some old ones conflict with the new one.
 */
export function promotedVariable(name: string, since = OLDEST_SUPPORTED_RELEASE): readonly EtcdName[] {
  return [variable(`ETCD_EXPERIMENTAL_${name}`, since, "3.5"), variable(`ETCD_${name}`, "3.6.0")];
}

/** Returns the names of a setting that is an environment variable in 3.5, and a feature gate since 3.6. */
export function variableThenGate(
  name: `ETCD_${string}`,
  gate: string,
  since = OLDEST_SUPPORTED_RELEASE,
): readonly EtcdName[] {
  return [variable(name, since, "3.5"), { gate, since: "3.6.0" }];
}

/**
 * Whether a release accepts this name.
 *
 * @param release a release (`3.5.16`), or a line (`3.5`) for the newest release of it
 */
export function knows(name: EtcdName, release: string): boolean {
  if (name.until !== undefined && compareReleases(release, name.until) > 0) return false;
  return compareReleases(release, name.since) >= 0;
}
