import clusterSchema from "../../lib/cluster/cluster.schema.json";
import { describe, expect, test } from "vitest";
import { SETTING_KEYS, SETTINGS, settingVariables } from "../../lib/cluster/settings";
import type { EtcdSettings } from "../../lib/cluster/settings/table";
import { settingSamples } from "./settings-samples";

/** Releases that added or renamed settings, and one that is newer than this package. */
const RELEASES = ["3.5.0", "3.5.5", "3.5.16", "3.6.0", "3.7.0", "3.8.0"];

/** Each variable with the releases whose members get it. */
function variablesByRelease(settings: Partial<EtcdSettings>): string {
  const releases = new Map<string, string[]>();
  for (const release of RELEASES)
    for (const [name, value] of settingVariables(settings, release)) {
      const variable = `${name}=${value}`;
      releases.set(variable, [...(releases.get(variable) ?? []), release]);
    }
  const lines = [...releases].map(([variable, known]) =>
    known.length === RELEASES.length ? variable : `${variable}    # ${known.join(" ")}`,
  );
  return `${lines.toSorted().join("\n")}\n`;
}

describe("settingVariables", () => {
  test("uses the names of each release", async () => {
    await expect(variablesByRelease(settingSamples)).toMatchFileSnapshot("__snapshots__/settings.env");
  });

  test("returns the defaults without settings", () => {
    expect(variablesByRelease({})).toMatchInlineSnapshot(`
      "ETCD_AUTO_COMPACTION_MODE=periodic
      ETCD_AUTO_COMPACTION_RETENTION=1h
      ETCD_ELECTION_TIMEOUT=1000
      ETCD_EXPERIMENTAL_COMPACT_HASH_CHECK_ENABLED=true    # 3.5.5 3.5.16
      ETCD_EXPERIMENTAL_INITIAL_CORRUPT_CHECK=true    # 3.5.0 3.5.5 3.5.16
      ETCD_FEATURE_GATES=InitialCorruptCheck=true,CompactHashCheck=true    # 3.6.0 3.7.0 3.8.0
      ETCD_HEARTBEAT_INTERVAL=100
      ETCD_LOGGER=zap
      ETCD_LOG_LEVEL=info
      ETCD_METRICS=basic
      ETCD_QUOTA_BACKEND_BYTES=2147483648
      "
    `);
  });

  test("includes settings that are off", () => {
    const settings = { initialCorruptCheck: false, autoCompactionMode: "revision" } as const;
    const variables = settingVariables(settings, "3.6.14");
    expect(variables).toContainEqual([
      "ETCD_FEATURE_GATES",
      "InitialCorruptCheck=false,CompactHashCheck=true",
    ]);
    // The default is a duration, which is invalid with mode revision.
    expect(variables.map(([name]) => name)).not.toContain("ETCD_AUTO_COMPACTION_RETENTION");
  });

  test("uses the newest release for a minor version", () => {
    expect(settingVariables(settingSamples, "3.5")).toEqual(settingVariables(settingSamples, "3.5.99"));
  });
});

test("settings: documented defaults are valid and match the table", () => {
  const { properties } = clusterSchema.properties.etcd.properties.settings;
  for (const key of SETTING_KEYS) {
    const { type, ownDefault } = SETTINGS[key];
    const documented: { readonly [keyword: string]: unknown } = properties[key];
    if (ownDefault !== undefined || documented["default"] !== undefined)
      expect(type.safeParse(documented["default"]), key).toEqual({
        success: true,
        data: ownDefault ?? (expect.anything() as unknown),
      });
  }
});
