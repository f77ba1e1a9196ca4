import { formatSize } from "../units";
import { etcdNames, SETTING_KEYS } from "./index";

export const GATEWAY_CERTIFICATE = "gateway certificate";

/**
 * Key under which the hash of an EC2 instance's user data is stored among a member's settings, to detect changes. Plans
 * list this key only if it is the only setting that changed.
 */
export const USER_DATA = "user data";

/**
 * Maps etcd's environment variables for metrics and TLS to their keys in the definition, to detect changes that need a
 * restart. Changes to names, addresses and the member list are detected separately.
 */
const OTHER_KEYS: Readonly<Record<string, string>> = {
  ETCD_LISTEN_METRICS_URLS: "etcd.metricsPort",
  ETCD_TRUSTED_CA_FILE: "tls.client.caFile",
  ETCD_CERT_FILE: "tls.client.certFile",
  ETCD_KEY_FILE: "tls.client.keyFile",
  ETCD_CLIENT_CERT_FILE: GATEWAY_CERTIFICATE,
  ETCD_PEER_TRUSTED_CA_FILE: "tls.peer.caFile",
  ETCD_PEER_CERT_FILE: "tls.peer.certFile",
  ETCD_PEER_KEY_FILE: "tls.peer.keyFile",
};

/** Maps the environment variables and feature gates of all etcd releases to keys of the definition. */
const KEYS = new Map([
  ...Object.entries(OTHER_KEYS),
  ...SETTING_KEYS.flatMap((key) =>
    etcdNames(key).map((name): [string, string] => [name, `etcd.settings.${key}`]),
  ),
]);

/**
 * Converts a member's environment variables to settings, keyed as in the definition. Unlike the variables, these keys
 * do not depend on the etcd release.
 */
export function namedSettings(variables: ReadonlyMap<string, string>): Record<string, string> {
  const gates = (variables.get("ETCD_FEATURE_GATES") ?? "").split(",").map((gate) => gate.split("="));
  return Object.fromEntries(
    [...variables, ...gates].flatMap(([name = "", value = ""]) => {
      const key = KEYS.get(name);
      return key === undefined ? [] : [[key, withUnit(key, value)]];
    }),
  );
}

/** Time units of the settings whose etcd environment variable is a number without a unit. */
const UNITS: Readonly<Record<string, string>> = {
  "etcd.settings.heartbeatInterval": "ms",
  "etcd.settings.electionTimeout": "ms",
  "etcd.settings.authTokenTtl": "s",
};

/** Formats a setting's numeric value with its unit, e.g. `100ms` or `2GiB`. Counts and text are unchanged. */
function withUnit(key: string, value: string): string {
  if (!/^\d+$/.test(value)) return value;
  return key.endsWith("Bytes") ? formatSize(Number(value)) : `${value}${UNITS[key] ?? ""}`;
}
