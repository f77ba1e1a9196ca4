import type * as z from "zod";
import type { Target } from "../cluster";
import { TRAITS } from "../traits";
import { keys } from "../value-types";
import { knows, type EtcdName } from "./row";
import { SETTINGS, type EtcdSettings } from "./table";

export { SETTINGS };

export type SettingKey = keyof typeof SETTINGS;

/** All keys allowed under `etcd.settings`, in the order of {@link SETTINGS}. */
export const SETTING_KEYS = Object.keys(SETTINGS) as SettingKey[];

/**
 * Returns etcd's own names for a key of `etcd.settings`: the environment variables or feature gates that set it. There
 * can be several, because names change between etcd releases.
 */
export function etcdNames(key: SettingKey): string[] {
  return SETTINGS[key].names.map((name) => ("gate" in name ? name.gate : name.variable));
}

/** The value of `etcd.settings` as users write it in `cluster.yaml` or in a construct's props, before parsing. */
export type SettingsInput = {
  readonly [K in keyof typeof SETTINGS]?: SettingInput<K> | undefined;
};
export type SettingInput<K extends SettingKey> = z.input<(typeof SETTINGS)[K]["type"]>;

/** Schema of `etcd.settings` in a cluster definition. It parses the user's values, and does not add defaults. */
export const settingsSchema = keys(
  Object.fromEntries(SETTING_KEYS.map((key) => [key, SETTINGS[key].type.optional()])),
) as unknown as z.ZodType<Partial<EtcdSettings>, SettingsInput>;

const FEATURE_GATES = "ETCD_FEATURE_GATES";

/**
 * Converts `settings`, merged with this package's defaults, to etcd's environment variables. Omits settings that
 * `release` does not support.
 *
 * @param release a release (`3.5.16`), or a minor version (`3.5`), which stands for its newest patch
 * @param target where the member runs. @default "aws"
 * @throws TypeError when `release` is neither a release nor a minor version
 */
export function settingVariables(
  settings: Readonly<Partial<EtcdSettings>>,
  release: string,
  target: Target = "aws",
): [name: string, value: string][] {
  const effective = effectiveSettings(settings, release, target);
  const variables: [string, string][] = [];
  const gates: string[] = [];
  for (const key of SETTING_KEYS) {
    const value = effective[key];
    const name = nameFor(key, release);
    // etcd would only log a warning for an unsupported setting, so validation reports it instead: see `isKnownTo`.
    if (value === undefined || name === undefined) continue;
    const written = (SETTINGS[key].format ?? String)(value as never);
    if ("gate" in name) gates.push(`${name.gate}=${written}`);
    else variables.push([name.variable, written]);
  }
  return gates.length === 0 ? variables : [...variables, [FEATURE_GATES, gates.join(",")]];
}

/**
 * Returns `settings` merged over this package's default etcd settings for `release`.
 *
 * @param target where the member runs. @default "aws"
 * @throws TypeError when `release` is neither a release nor a minor version
 */
export function effectiveSettings(
  settings: Readonly<Partial<EtcdSettings>>,
  release: string,
  target: Target = "aws",
): Partial<EtcdSettings> {
  // The default retention is a duration, which mode revision does not accept.
  const unfit: readonly SettingKey[] =
    settings.autoCompactionMode === "revision" ? ["autoCompactionRetention"] : [];
  const ownDefault = SETTING_KEYS.filter((key) => isKnownTo(key, release) && !unfit.includes(key)).map(
    (key) => [key, ownDefaultOn(target, key)] as const,
  );
  const isGiven = ([, value]: readonly [string, unknown]): boolean => value !== undefined;
  return Object.fromEntries([...ownDefault.filter(isGiven), ...Object.entries(settings).filter(isGiven)]);
}

function ownDefaultOn(target: Target, key: SettingKey): EtcdSettings[SettingKey] | undefined {
  const { ownDefault, localDefault = ownDefault } = SETTINGS[key];
  return TRAITS[target].isOnThisMachine ? localDefault : ownDefault;
}

/**
 * Whether an etcd release supports a setting.
 *
 * @param release a release (`3.5.16`), or a minor version (`3.5`), which stands for its newest patch
 * @throws TypeError when `release` is neither a release nor a minor version
 */
export function isKnownTo(key: SettingKey, release: string): boolean {
  return nameFor(key, release) !== undefined;
}

/** Describes the releases that support a setting, e.g. `3.5.5 and later`. */
export function releasesThatKnow(key: SettingKey): string {
  const { names } = SETTINGS[key];
  const since = names[0]?.since;
  const until = names.at(-1)?.until;
  return until === undefined ? `${since} and later` : `${since} to ${until}`;
}

function nameFor(key: SettingKey, release: string): EtcdName | undefined {
  return SETTINGS[key].names.find((name) => knows(name, release));
}
