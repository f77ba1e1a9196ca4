import { formatSize } from "../units";
import { etcdNames, SETTING_KEYS } from "./index";

export const GATEWAY_CERTIFICATE = "gateway certificate";

/** Key under which a member's settings hold the hash of its EC2 user data, so that changed user data is detected. */
export const USER_DATA = "user data";

/** Maps etcd's metrics and TLS environment variables to the names that users see, e.g. `tls.peer.caFile`. */
const OTHER_KEYS: Readonly<Record<string, string>> = {
  // Member names, addresses and the member list are left out, because changes to them are detected separately.
  ETCD_LISTEN_METRICS_URLS: "etcd.metricsPort",
  ETCD_TRUSTED_CA_FILE: "tls.client.caFile",
  ETCD_CERT_FILE: "tls.client.certFile",
  ETCD_KEY_FILE: "tls.client.keyFile",
  ETCD_CLIENT_CERT_FILE: GATEWAY_CERTIFICATE,
  ETCD_PEER_TRUSTED_CA_FILE: "tls.peer.caFile",
  ETCD_PEER_CERT_FILE: "tls.peer.certFile",
  ETCD_PEER_KEY_FILE: "tls.peer.keyFile",
};

/**
 * Maps etcd's environment variables and feature gates to the setting names shown to users, e.g.
 * `ETCD_HEARTBEAT_INTERVAL` to `etcd.settings.heartbeatInterval`.
 */
const KEYS = new Map([
  ...Object.entries(OTHER_KEYS),
  ...SETTING_KEYS.flatMap((key) =>
    etcdNames(key).map((name): [string, string] => [name, `etcd.settings.${key}`]),
  ),
]);

/**
 * Extracts a member's settings from its etcd environment variables, under names that are the same in all releases. For
 * example, `ETCD_HEARTBEAT_INTERVAL=100` becomes `etcd.settings.heartbeatInterval` with the value `100ms`.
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

/** Units of the durations that etcd takes as bare numbers, e.g. `ms` for `ETCD_HEARTBEAT_INTERVAL=100`. */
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
