/**
 * Settings of etcd 3.4 to 3.7 that are not in the table, and why. A definition that contains one gets this as the
 * error.
 */

interface LeftOut {
  /** Names of the flags, without `--` and `experimental-`. */
  readonly flags: readonly string[];
  readonly message: string;
  readonly remedy: string;
}

const LEFT_OUT: readonly LeftOut[] = [
  {
    flags: ["enable-v2", "enable-v2v3"],
    message: "is not supported: etcd 3.6 removed the v2 API",
    // https://patroni.readthedocs.io/en/latest/yaml_configuration.html#etcdv3
    remedy:
      "remove it, and use the v3 API in your applications; in Patroni's configuration, replace `etcd:` with `etcd3:`",
  },
  {
    flags: ["v2-deprecation"],
    message: "is not supported: the v2 API is always off",
    remedy:
      "remove it; to upgrade a cluster with v2 data, see https://etcd.io/docs/v3.6/upgrades/upgrade_3_6/#v2-store",
  },
  {
    flags: [
      "proxy",
      "proxy-failure-wait",
      "proxy-refresh-interval",
      "proxy-dial-timeout",
      "proxy-write-timeout",
      "proxy-read-timeout",
    ],
    message: "is not supported: etcd 3.6 removed the v2 proxy",
    remedy: "remove it; for the v3 API, run a separate `etcd grpc-proxy`",
  },
  {
    flags: ["name"],
    message: "must be different for each member",
    remedy: "remove it, and set the names under members: - name: etcd-a",
  },
  {
    flags: ["data-dir"],
    message: "depends on the target",
    remedy:
      "remove it; over SSH, set etcd.dataDir; on AWS, data is on the volume that aws.dataVolume describes, and locally in .cdktf-etcd/",
  },
  {
    flags: ["wal-dir"],
    message: "is not supported: the log is always beside the data",
    remedy: "remove it; to give both a faster disk, set etcd.dataDir over SSH, or aws.dataVolume on AWS",
  },
  {
    flags: [
      "listen-peer-urls",
      "listen-client-urls",
      "listen-client-http-urls",
      "initial-advertise-peer-urls",
      "advertise-client-urls",
    ],
    message: "is derived from the addresses and ports of the members",
    remedy:
      "remove it; over SSH, set address and clientAddress under members, or etcd.clientPort, etcd.peerPort and etcd.listenOnAllInterfaces; on AWS, address under members; locally, local.address, local.clientPort and local.peerPort",
  },
  {
    flags: ["listen-metrics-urls"],
    message: "is derived from etcd.metricsPort",
    remedy: "remove it, and set etcd.metricsPort, e.g. to 2381",
  },
  {
    flags: ["initial-cluster", "initial-cluster-state"],
    message: "is derived from members",
    remedy: "remove it, and set members to their number, or list them",
  },
  {
    flags: ["initial-cluster-token"],
    message: "is not a setting for tuning",
    remedy: "set etcd.initialClusterToken instead",
  },
  {
    flags: [
      "discovery",
      "discovery-endpoints",
      "discovery-token",
      "discovery-fallback",
      "discovery-proxy",
      "discovery-srv",
      "discovery-srv-name",
      "discovery-dial-timeout",
      "discovery-request-timeout",
      "discovery-keepalive-time",
      "discovery-keepalive-timeout",
      "discovery-insecure-transport",
      "discovery-insecure-skip-tls-verify",
      "discovery-cert",
      "discovery-key",
      "discovery-cacert",
      "discovery-user",
      "discovery-password",
    ],
    message: "is not supported: the members know each other from the definition",
    remedy: "remove it, and set members to their number, or list them",
  },
  {
    flags: [
      "cert-file",
      "key-file",
      "trusted-ca-file",
      "client-cert-file",
      "client-key-file",
      "peer-cert-file",
      "peer-key-file",
      "peer-trusted-ca-file",
      "peer-client-cert-file",
      "peer-client-key-file",
      // In etcd's configuration file:
      "client-transport-security",
      "peer-transport-security",
    ],
    message: "is derived from the certificates",
    remedy: "remove it; to use your own, set caFile, certFile and keyFile under tls.client and tls.peer",
  },
  {
    flags: ["client-cert-auth", "peer-client-cert-auth"],
    message: "is always true with TLS, which does not authenticate clients otherwise",
    remedy: "remove it",
  },
  {
    flags: ["auto-tls", "peer-auto-tls", "self-signed-cert-validity", "peer-skip-client-san-verification"],
    message: "is not supported: connections would be encrypted, but not authenticated",
    remedy: "remove it; without the key tls, cdktf-etcd creates certificates for mutual TLS",
  },
  {
    flags: ["client-crl-file", "peer-crl-file"],
    message: "is not supported: there are no revocation lists",
    remedy: "remove it; to revoke certificates, replace their CA",
  },
  {
    flags: ["client-cert-allowed-hostname"],
    message: "is not supported: all clients with a certificate of the CA can connect",
    remedy: "remove it; to restrict what a client can do, use `cdktf-etcd grant`",
  },
  {
    flags: ["peer-cert-allowed-cn", "peer-cert-allowed-hostname"],
    message: "is not supported: only members have certificates of the CA for peers",
    remedy: "remove it",
  },
  {
    flags: ["log-output", "log-outputs", "enable-log-rotation", "log-rotation-config-json"],
    message: "is not supported: etcd logs to the journal on AWS, and to the member's etcd.log locally",
    remedy: "remove it",
  },
  {
    flags: ["debug", "log-package-levels"],
    message: "is not supported: etcd 3.5 removed it",
    remedy: "set logLevel: debug instead",
  },
  {
    flags: ["unsafe-no-fsync"],
    message: "is not supported: a crash of the machine would lose data",
    remedy: "remove it",
  },
  {
    flags: ["force-new-cluster"],
    message: "is not supported: it would apply to every start of a member, not only to one",
    remedy: "remove it; to recover a cluster without a quorum, restore a snapshot",
  },
  {
    flags: ["memory-mlock"],
    message: "is not supported: the systemd unit does not allow etcd to lock memory",
    remedy: "remove it",
  },
  {
    flags: ["distributed-tracing-instance-id"],
    message: "is not supported: it must be different for each member, but settings are the same for all",
    remedy: "remove it",
  },
  {
    flags: ["feature-gates"],
    message: "is derived from other settings",
    remedy:
      "set the feature's own key: initialCorruptCheck, compactHashCheck, leaseCheckpoint, leaseCheckpointPersist or stopGrpcServiceOnDefrag",
  },
  {
    flags: ["config-file"],
    message: "is not supported: etcd would ignore all other settings",
    remedy: "remove it, and add the settings of the file here",
  },
  {
    flags: [
      "raft-read-timeout",
      "raft-write-timeout",
      "snapshot-catchup-entries",
      "txn-mode-write-with-shared-buffer",
      "set-member-localaddr",
    ],
    message: "is not supported: etcd's default is right for all clusters",
    remedy: "remove it",
  },
];

const byName = new Map(LEFT_OUT.flatMap((entry) => entry.flags.map((flag) => [comparable(flag), entry])));

/**
 * Why an etcd setting is not supported, and what to do instead; undefined for other keys.
 *
 * @param key in any spelling: `enableV2`, `enable-v2`, `--enable-v2` or `ETCD_ENABLE_V2`
 */
export function leftOutSetting(key: string): Omit<LeftOut, "flags"> | undefined {
  return byName.get(comparable(key));
}

/** The same text for all spellings of a setting, including its flag and its environment variable. */
export function comparable(key: string): string {
  return key
    .toLowerCase()
    .replaceAll(/[-_]/g, "")
    .replace(/^etcd(?=.)/, "")
    .replace(/^experimental/, "");
}
