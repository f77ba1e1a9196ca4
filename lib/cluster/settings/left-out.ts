/** Flags of etcd that are not in the table of settings. */

/**
 * Patterns for the etcd flags that cdktf-etcd sets itself, so users cannot put them in `etcd.settings`. They match
 * names that were normalized by {@link normalizeKey}.
 */
const DERIVED_FLAGS = [
  /^(name|datadir|featuregates)$/,
  /^(listen|advertise|initialadvertise)(client|peer|metrics)urls$/,
  /^initialcluster(state|token)?$/,
  /^(peer)?((client)?(cert|key)file|trustedcafile|clientcertauth)$/,
];

export const DERIVED_FLAG = {
  message: "is set by cdktf-etcd",
  remedy: "remove it; it follows from members, tls and the other keys under etcd",
};

export const UNSUPPORTED_FLAG = {
  message: "is not a supported setting",
  remedy: "remove it; examples/cluster-full.yaml lists all settings",
};

/**
 * Whether cdktf-etcd computes this etcd flag itself from the cluster definition, as it does for `--data-dir`.
 *
 * @param key in any spelling: `dataDir`, `data-dir`, `--data-dir` or `ETCD_DATA_DIR`
 */
export function isDerivedFlag(key: string): boolean {
  return DERIVED_FLAGS.some((pattern) => pattern.test(normalizeKey(key)));
}

/** Normalizes a setting's name for comparison: `dataDir`, `--data-dir` and `ETCD_DATA_DIR` all become `datadir`. */
export function normalizeKey(key: string): string {
  return key
    .toLowerCase()
    .replaceAll(/[-_]/g, "")
    .replace(/^etcd(?=.)/, "")
    .replace(/^experimental/, "");
}
