import { formatSize } from "../units";
import { etcdNames, SETTING_KEYS } from "./index";

export const GATEWAY_CERTIFICATE = "gateway certificate";

/** Key of a setting that stands for everything on a machine. It is only shown if no other one explains the change. */
export const USER_DATA = "user data";

/**
 * Other keys of the definition that members need a restart for. Names, addresses and the member list are compared
 * separately.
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

/** Keys of the definition by the variables and feature gates of all releases. */
const KEYS = new Map([
  ...Object.entries(OTHER_KEYS),
  ...SETTING_KEYS.flatMap((key) =>
    etcdNames(key).map((name): [string, string] => [name, `etcd.settings.${key}`]),
  ),
]);

/**
 * The settings in a member's environment by their keys in the definition, which do not depend on the release of etcd.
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

/** Units of the variables that take a number for a duration. */
const UNITS: Readonly<Record<string, string>> = {
  "etcd.settings.heartbeatInterval": "ms",
  "etcd.settings.electionTimeout": "ms",
  "etcd.settings.authTokenTtl": "s",
};

/** Adds the unit that etcd's variable does not have. */
function withUnit(key: string, value: string): string {
  if (!/^\d+$/.test(value)) return value;
  return key.endsWith("Bytes") ? formatSize(Number(value)) : `${value}${UNITS[key] ?? ""}`;
}
