import type * as z from "zod";
import { compareReleases, OLDEST_SUPPORTED_RELEASE, type ReleaseLine } from "../etcd-release";
import { formatDuration } from "../units";
import { duration, type Range } from "../value-types";

/** Describes one key of `etcd.settings`: its schema, its defaults and its names in etcd. */
export interface SettingRow<V, I = V> {
  readonly type: z.ZodType<V, I>;
  /** Converts a value to the text that etcd expects. The default is `String`, which joins lists with commas. */
  readonly format?: (value: NoInfer<V>) => string;
  /** cdktf-etcd's default for the setting. It overrides etcd's built-in default. */
  readonly ownDefault?: NoInfer<V>;
  /** The setting's default in local clusters. It overrides the general default, `ownDefault`. */
  readonly localDefault?: NoInfer<V>;
  // The ranges must be sorted oldest first, and must not overlap: see `releasesThatKnow` and `nameFor` in index.ts.
  /** The environment variable or feature gate that sets this setting, with one entry per range of etcd releases. */
  readonly names: readonly EtcdName[];
}

/**
 * Declares an option that users can set under `etcd.settings`, such as `heartbeatInterval`.
 *
 * @param names etcd's environment variable for it, e.g. `ETCD_HEARTBEAT_INTERVAL`. For a name that depends on the etcd
 * release, see {@link variable}.
 */
export function setting<V, I>(
  names: `ETCD_${string}` | EtcdName | readonly EtcdName[],
  type: z.ZodType<V, I>,
  options: Pick<SettingRow<V, I>, "format" | "ownDefault" | "localDefault"> = {},
): SettingRow<V, I> {
  const all = typeof names === "string" ? variable(names) : names;
  // The result is an entry of `SETTINGS`. The doc comment on that entry becomes the setting's user documentation.
  return { type, ...options, names: [all].flat() };
}

/** Defines a key of `etcd.settings` whose value is passed to etcd as a Go duration, e.g. `1h30m`. */
export function durationSetting(names: Parameters<typeof setting>[0], range?: Range) {
  // This format does not suit older settings like the heartbeat interval, which etcd takes as a plain number.
  return setting(names, duration(range), { format: formatDuration });
}

interface KnownFrom {
  /** First etcd release that supports this environment variable or feature gate. */
  readonly since: string;
  /** Last minor version of etcd that supports this environment variable or feature gate. */
  readonly until?: ReleaseLine;
}

/** How a setting is passed to etcd: the name of an environment variable, or of a gate in `ETCD_FEATURE_GATES`. */
export type EtcdName = KnownFrom & ({ readonly variable: `ETCD_${string}` } | { readonly gate: string });

export function variable(
  name: `ETCD_${string}`,
  since = OLDEST_SUPPORTED_RELEASE,
  until?: ReleaseLine,
): EtcdName {
  return { variable: name, since, ...(until === undefined ? {} : { until }) };
}

/**
 * Returns both environment variables of a formerly experimental setting: `ETCD_EXPERIMENTAL_<name>` for etcd 3.5, and
 * `ETCD_<name>` for 3.6 and later.
 */
export function promotedVariable(name: string, since = OLDEST_SUPPORTED_RELEASE): readonly EtcdName[] {
  // In 3.6, the experimental names log a deprecation warning, and some conflict with the final names; 3.7 dropped them.
  // https://etcd.io/docs/v3.6/upgrades/upgrade_3_6/#flags-deprecated
  return [variable(`ETCD_EXPERIMENTAL_${name}`, since, "3.5"), variable(`ETCD_${name}`, "3.6.0")];
}

/** Names an etcd option that is the environment variable `name` in etcd 3.5, and the feature gate `gate` since 3.6. */
export function variableThenGate(
  name: `ETCD_${string}`,
  gate: string,
  since = OLDEST_SUPPORTED_RELEASE,
): readonly EtcdName[] {
  return [variable(name, since, "3.5"), { gate, since: "3.6.0" }];
}

/**
 * Whether an etcd release supports this environment variable or feature gate.
 *
 * @param release a release (`3.5.16`), or a minor version (`3.5`), which stands for its newest patch
 */
export function knows(name: EtcdName, release: string): boolean {
  if (name.until !== undefined && compareReleases(release, name.until) > 0) return false;
  return compareReleases(release, name.since) >= 0;
}
