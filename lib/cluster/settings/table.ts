import type * as z from "zod";
import { formatDuration } from "../units";
import {
  boolean,
  compactionRetention,
  duration,
  integer,
  listOf,
  milliseconds,
  oneOf,
  size,
  text,
} from "../value-types";
import { durationSetting, promotedVariable, setting, variable, variableThenGate } from "./row";

/**
 * The TLS cipher suites that users may configure: all that etcd accepts, except for the insecure RC4 and 3DES.
 * @see https://github.com/etcd-io/etcd/blob/v3.6.0/client/pkg/tlsutil/cipher_suites.go
 */
const CIPHER_SUITES = [
  "TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256",
  "TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384",
  "TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305",
  "TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256",
  "TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256",
  "TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384",
  "TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305",
  "TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256",
  "TLS_ECDHE_ECDSA_WITH_AES_128_CBC_SHA",
  "TLS_ECDHE_ECDSA_WITH_AES_128_CBC_SHA256",
  "TLS_ECDHE_ECDSA_WITH_AES_256_CBC_SHA",
  "TLS_ECDHE_RSA_WITH_AES_128_CBC_SHA",
  "TLS_ECDHE_RSA_WITH_AES_128_CBC_SHA256",
  "TLS_ECDHE_RSA_WITH_AES_256_CBC_SHA",
  "TLS_RSA_WITH_AES_128_CBC_SHA",
  "TLS_RSA_WITH_AES_128_CBC_SHA256",
  "TLS_RSA_WITH_AES_256_CBC_SHA",
  "TLS_RSA_WITH_AES_128_GCM_SHA256",
  "TLS_RSA_WITH_AES_256_GCM_SHA384",
  // Listing these TLS 1.3 suites has no effect in Go.
  "TLS_AES_128_GCM_SHA256",
  "TLS_AES_256_GCM_SHA384",
  "TLS_CHACHA20_POLY1305_SHA256",
] as const;
const suites = listOf(
  oneOf(CIPHER_SUITES, `a cipher suite of Go without the insecure RC4 and 3DES, like "${CIPHER_SUITES[0]}"`),
);

/**
 * Schema for a list of TLS cipher suites. The list must include an ECDHE AES-128-GCM suite, because Go's HTTP/2 server
 * does not start without one.
 */
const cipherSuites = suites.refine((names) => names.some((name) => /_ECDHE_.+_AES_128_GCM_/.test(name)), {
  error: "must contain a cipher suite that HTTP/2 requires",
  params: { remedy: "add TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256 or TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256" },
});

const TLS_VERSIONS = ["TLS1.2", "TLS1.3"] as const;

const LOG_LEVELS = ["debug", "info", "warn", "error", "panic", "fatal"] as const;

/**
 * All tuning settings that users can set under `etcd.settings`. Member names, URLs, directories, TLS files and the
 * metrics port are configured elsewhere in the definition. The settings' names, defaults and limits are from etcd's
 * documentation (https://etcd.io/docs/v3.6/op-guide/configuration/), its changelogs and `embed/config.go`.
 */
export const SETTINGS = {
  // Raft: elections, membership and the log

  /** Time between the leader's heartbeats. Set it to about the round-trip time between members. @default "100ms" */
  heartbeatInterval: setting("ETCD_HEARTBEAT_INTERVAL", milliseconds({ min: 1 }), { ownDefault: 100 }),
  /**
   * Time without a heartbeat after which a follower starts an election: at least 5 heartbeats, recommended 10
   * round trips, at most 50 s.
   * @default "1s"
   */
  // maxElectionMs in embed/config.go
  electionTimeout: setting("ETCD_ELECTION_TIMEOUT", milliseconds({ min: 1, max: 50_000 }), {
    ownDefault: 1000,
  }),
  /** Shorten a starting member's first election timeout. Disable it for multi-region clusters. @default true */
  initialElectionTickAdvance: setting("ETCD_INITIAL_ELECTION_TICK_ADVANCE", boolean()),
  /**
   * Run a pre-vote before an election, so that a member that rejoins does not disrupt the leader.
   * @default true
   */
  preVote: setting("ETCD_PRE_VOTE", boolean()),
  /** Reject membership changes that would cause quorum loss. @default true */
  strictReconfigCheck: setting("ETCD_STRICT_RECONFIG_CHECK", boolean()),
  /** Maximum number of learners. @default 1 */
  maxLearners: setting(variable("ETCD_MAX_LEARNERS", "3.6.0"), integer({ min: 1 })),
  /**
   * Committed transactions between two raft snapshots.
   * @default 10000 - 100000 before 3.6
   * @see https://github.com/etcd-io/etcd/pull/21162
   */
  snapshotCount: setting("ETCD_SNAPSHOT_COUNT", integer({ min: 1 })),
  /**
   * Number of Raft snapshot files to keep; 0 keeps all.
   * @default 5
   * @see https://github.com/etcd-io/etcd/pull/21160
   * @see https://github.com/etcd-io/etcd/pull/22306
   */
  maxSnapshots: setting(variable("ETCD_MAX_SNAPSHOTS", "3.5.0", "3.7"), integer()),
  /** WAL files to keep; 0 keeps all. @default 5 */
  maxWals: setting("ETCD_MAX_WALS", integer()),
  /** Interval at which etcd checks whether a downgrade has finished; 0 disables the check. @default "5s" */
  downgradeCheckTime: durationSetting(promotedVariable("DOWNGRADE_CHECK_TIME")),

  // Storage: size, history and corruption checks

  // The limits catch a wrong unit. etcd maps the whole quota into memory.
  /**
   * Database size at which the NOSPACE alarm stops writes. It must fit in memory. etcd logs a warning above 8GiB.
   * @default "2GiB"
   * @see https://etcd.io/docs/v3.6/dev-guide/limit/
   */
  quotaBackendBytes: setting("ETCD_QUOTA_BACKEND_BYTES", size({ min: 2 ** 20, max: 2 ** 40 }), {
    ownDefault: 2 * 2 ** 30,
  }),
  /**
   * Whether `autoCompactionRetention` is a duration (`periodic`) or a number of revisions (`revision`).
   * @default "periodic"
   */
  autoCompactionMode: setting("ETCD_AUTO_COMPACTION_MODE", oneOf(["periodic", "revision"]), {
    ownDefault: "periodic",
  }),
  /**
   * How much key history automatic compaction keeps: a duration like `1h` in mode `periodic`, or a number of revisions
   * like 1000 in mode `revision`. 0 keeps all history.
   * @default "1h"
   */
  // Without compaction, the history grows until the quota stops writes.
  autoCompactionRetention: setting("ETCD_AUTO_COMPACTION_RETENTION", compactionRetention(), {
    format: (value) => ("revisions" in value ? String(value.revisions) : formatDuration(value.durationMs)),
    ownDefault: { durationMs: 3_600_000 },
  }),
  /** Number of revisions that a compaction deletes in one batch. @default 1000 */
  compactionBatchLimit: setting(promotedVariable("COMPACTION_BATCH_LIMIT"), integer({ min: 1 })),
  /** How long a compaction pauses between batches of deleted revisions. @default "10ms" */
  compactionSleepInterval: durationSetting(promotedVariable("COMPACTION_SLEEP_INTERVAL", "3.5.16")),
  /**
   * Maximum time for which etcd batches operations before it commits them to its database file.
   * @default "100ms"
   * @see https://github.com/etcd-io/etcd/blob/release-3.6/server/storage/backend/backend.go
   */
  backendBatchInterval: durationSetting("ETCD_BACKEND_BATCH_INTERVAL", { min: 1 }),
  /**
   * Maximum number of operations that etcd batches before it commits them to its database file.
   * @default 10000
   * @see https://github.com/etcd-io/etcd/blob/release-3.6/server/storage/backend/backend.go
   */
  backendBatchLimit: setting("ETCD_BACKEND_BATCH_LIMIT", integer({ min: 1 })),
  /** How bbolt keeps track of free pages. @default "map" */
  backendBboltFreelistType: setting("ETCD_BACKEND_BBOLT_FREELIST_TYPE", oneOf(["map", "array"])),
  /**
   * Defragment the database at startup if that would free at least this many MiB; 0 means never.
   * @default 0
   * @see https://github.com/etcd-io/etcd/blob/release-3.6/server/etcdserver/bootstrap.go
   */
  bootstrapDefragThresholdMiB: setting(promotedVariable("BOOTSTRAP_DEFRAG_THRESHOLD_MEGABYTES"), integer()),
  /**
   * Compare the data with the other members before serving clients.
   * @default true - false for local members, which then restart faster
   */
  initialCorruptCheck: setting(
    variableThenGate("ETCD_EXPERIMENTAL_INITIAL_CORRUPT_CHECK", "InitialCorruptCheck"),
    boolean(),
    { ownDefault: true, localDefault: false },
  ),
  /** Interval of full corruption checks between members, which are expensive; 0 disables them. @default "0s" */
  corruptCheckTime: durationSetting(promotedVariable("CORRUPT_CHECK_TIME")),
  /**
   * Detect data corruption cheaply: the leader compares the hashes that the members compute during compaction.
   * @default true - needs 3.5.5 or newer
   */
  compactHashCheck: setting(
    variableThenGate("ETCD_EXPERIMENTAL_COMPACT_HASH_CHECK_ENABLED", "CompactHashCheck", "3.5.5"),
    boolean(),
    { ownDefault: true },
  ),
  /** How often the leader compares the members' data hashes, if `compactHashCheck` is on. @default "1m" */
  // etcd does not start with zero: Validate in embed/config.go.
  compactHashCheckTime: durationSetting(promotedVariable("COMPACT_HASH_CHECK_TIME", "3.5.5"), { min: 1 }),

  // Requests, connections, watches and leases

  /**
   * Maximum size of a request. etcd logs a warning above 10MiB.
   * @default "1.5MiB"
   * @see https://etcd.io/docs/v3.6/dev-guide/limit/
   */
  // The minimum catches a forgotten MiB or KiB. With a few bytes, etcd refuses even the requests of `verify`.
  maxRequestBytes: setting("ETCD_MAX_REQUEST_BYTES", size({ min: 16 * 2 ** 10 })),
  /** Maximum number of operations in a transaction. @default 128 */
  maxTxnOps: setting("ETCD_MAX_TXN_OPS", integer({ min: 1 })),
  /** Maximum number of concurrent streams of a client connection. @default 4294967295 */
  // Our commands send requests in parallel. https://www.rfc-editor.org/rfc/rfc9113#section-6.5.2 recommends 100.
  maxConcurrentStreams: setting(
    variable("ETCD_MAX_CONCURRENT_STREAMS", "3.5.5"),
    integer({ min: 100, max: 2 ** 32 - 1 }),
  ),
  /** Minimum time that a client must wait between gRPC keepalive pings. Ignored with TLS. @default "5s" */
  grpcKeepaliveMinTime: durationSetting("ETCD_GRPC_KEEPALIVE_MIN_TIME"),
  /** Interval of etcd's keepalive pings to clients; 0 disables them. Ignored with TLS. @default "2h" */
  grpcKeepaliveInterval: durationSetting("ETCD_GRPC_KEEPALIVE_INTERVAL"),
  /** Time without a response to a ping after which etcd closes the connection. Ignored with TLS. @default "20s" */
  grpcKeepaliveTimeout: durationSetting("ETCD_GRPC_KEEPALIVE_TIMEOUT"),
  /**
   * Interval of progress notifications on idle watches, at least 100ms.
   * @default "10m"
   * @see https://github.com/etcd-io/etcd/blob/release-3.5/server/etcdserver/api/v3rpc/watch.go
   */
  // etcd raises lower values to minWatchProgressInterval.
  watchProgressNotifyInterval: durationSetting(promotedVariable("WATCH_PROGRESS_NOTIFY_INTERVAL"), {
    min: 100,
  }),
  /** Keep the remaining TTL of leases when the leader changes. @default false */
  leaseCheckpoint: setting(
    variableThenGate("ETCD_EXPERIMENTAL_ENABLE_LEASE_CHECKPOINT", "LeaseCheckpoint"),
    boolean(),
  ),
  /** Keep the remaining TTL of leases across restarts; needs `leaseCheckpoint`. @default false */
  leaseCheckpointPersist: setting(
    variableThenGate("ETCD_EXPERIMENTAL_ENABLE_LEASE_CHECKPOINT_PERSIST", "LeaseCheckpointPersist", "3.5.2"),
    boolean(),
  ),
  /**
   * Enable the gRPC gateway (JSON over HTTP) on the client URL. Patroni needs it. With `tls: false`, every web page
   * that is open on a machine with access to the client URL can write to it.
   * @default true - false with `tls: false`, or with your own certificates and `auth: true`
   */
  enableGrpcGateway: setting("ETCD_ENABLE_GRPC_GATEWAY", boolean()),
  /** Report the member as not serving during a defragmentation, so that clients use other members. @default false */
  stopGrpcServiceOnDefrag: setting(
    variableThenGate("ETCD_EXPERIMENTAL_STOP_GRPC_SERVICE_ON_DEFRAG", "StopGRPCServiceOnDefrag", "3.5.14"),
    boolean(),
  ),
  /** Set SO_REUSEPORT on listeners, so that a port in use can be bound again. @default false */
  socketReusePort: setting("ETCD_SOCKET_REUSE_PORT", boolean()),
  /** Set SO_REUSEADDR on listeners, so that an address in TIME_WAIT can be bound. @default false */
  socketReuseAddress: setting("ETCD_SOCKET_REUSE_ADDRESS", boolean()),

  // TLS and authentication

  /**
   * TLS 1.2 cipher suites, for clients and members.
   * @default - the defaults of Go
   * @see https://github.com/golang/net/blob/master/http2/server.go
   */
  cipherSuites: setting("ETCD_CIPHER_SUITES", cipherSuites),
  /**
   * Minimum TLS version, for clients and members.
   * @default "TLS1.2"
   * @see https://github.com/etcd-io/etcd/issues/15437
   */
  tlsMinVersion: setting(variable("ETCD_TLS_MIN_VERSION", "3.5.8"), oneOf(TLS_VERSIONS)),
  /**
   * Maximum TLS version, for clients and members.
   * @default - the newest version that Go supports
   * @see https://github.com/etcd-io/etcd/issues/15437
   */
  tlsMaxVersion: setting(variable("ETCD_TLS_MAX_VERSION", "3.5.8"), oneOf(TLS_VERSIONS)),
  /** Type of etcd's auth tokens: `simple`, or `jwt,pub-key=…,priv-key=…,sign-method=…,ttl=…`. @default "simple" */
  authToken: setting(
    "ETCD_AUTH_TOKEN",
    text(
      /^(simple|jwt(,[a-z-]+=[^,\s]+)+)$/,
      '"simple", or "jwt" followed by its options, e.g. "jwt,pub-key=/etc/etcd/jwt.pub,sign-method=RS256"',
    ),
  ),
  /** TTL of etcd's `simple` authentication tokens, rounded up to seconds. @default "5m" */
  authTokenTtl: setting("ETCD_AUTH_TOKEN_TTL", duration({ min: 1000 }), {
    format: (ms) => String(Math.ceil(ms / 1000)),
  }),
  /** bcrypt cost of password hashes, 4 to 31. @default 10 */
  bcryptCost: setting("ETCD_BCRYPT_COST", integer({ min: 4, max: 31 })),
  /**
   * Host names that etcd accepts in the `Host` header of plain HTTP requests. gRPC is not affected.
   * @default - `localhost`, and the member's address and names
   */
  hostWhitelist: setting(
    "ETCD_HOST_WHITELIST",
    listOf(text(/^(\*|[A-Za-z0-9][A-Za-z0-9.-]*)$/, 'a host name, an IPv4 address or "*"')),
  ),
  /** Accepted origins for cross-origin requests (CORS). @default ["*"] */
  cors: setting(
    "ETCD_CORS",
    listOf(
      text(
        /^(\*|https?:\/\/[A-Za-z0-9.-]+:\d{1,5})$/,
        'an origin with its port like "https://admin.example.com:443", or "*"',
      ),
    ),
  ),

  // Logs, metrics, profiles and traces

  /** etcd's logging library. Only `zap`, the structured logger, is supported. @default "zap" */
  logger: setting("ETCD_LOGGER", oneOf(["zap"]), { ownDefault: "zap" }),
  /** Minimum log level. @default "info" */
  logLevel: setting("ETCD_LOG_LEVEL", oneOf(LOG_LEVELS), { ownDefault: "info" }),
  /** Log format: JSON or plain text. @default "json" */
  logFormat: setting(variable("ETCD_LOG_FORMAT", "3.6.0"), oneOf(["json", "console"])),
  /** Detail level of etcd's metrics. `extensive` adds latency histograms of gRPC calls. @default "basic" */
  metrics: setting("ETCD_METRICS", oneOf(["basic", "extensive"]), { ownDefault: "basic" }),
  /** Serve Go profiling data at `/debug/pprof/` on the client URL. @default false */
  enablePprof: setting("ETCD_ENABLE_PPROF", boolean()),
  /** Threshold above which etcd logs a warning that a request took too long to apply. @default "100ms" */
  warningApplyDuration: durationSetting(promotedVariable("WARNING_APPLY_DURATION")),
  /** Time after which a unary request is logged as slow. @default "300ms" */
  // The upgrade guide lists an experimental name for 3.5, but no 3.5 release has it.
  warningUnaryRequestDuration: durationSetting(variable("ETCD_WARNING_UNARY_REQUEST_DURATION", "3.6.0")),
  /** Send OpenTelemetry traces. @default false */
  enableDistributedTracing: setting(promotedVariable("ENABLE_DISTRIBUTED_TRACING"), boolean()),
  /** Host and port of the OpenTelemetry collector. @default "localhost:4317" */
  distributedTracingAddress: setting(
    promotedVariable("DISTRIBUTED_TRACING_ADDRESS"),
    text(/^[A-Za-z0-9][A-Za-z0-9.-]*:\d{1,5}$/, 'a host and a port like "localhost:4317"'),
  ),
  /** Service name in traces, the same for all members. @default "etcd" */
  distributedTracingServiceName: setting(
    promotedVariable("DISTRIBUTED_TRACING_SERVICE_NAME"),
    text(/^[A-Za-z0-9][A-Za-z0-9._-]{0,62}$/, 'letters, digits, ".", "_" and "-", at most 63 characters'),
  ),
  /**
   * Sampling rate of distributed tracing: how many of every million spans are recorded.
   * @default 0
   * @see https://github.com/etcd-io/etcd/blob/release-3.6/server/embed/config_tracing.go
   */
  // maxSamplingRatePerMillion in embed/config_tracing.go
  distributedTracingSamplesPerMillion: setting(
    promotedVariable("DISTRIBUTED_TRACING_SAMPLING_RATE", "3.5.11"),
    integer({ max: 1_000_000 }),
  ),
};

/** The parsed values of `etcd.settings`, with sizes in bytes and durations in milliseconds. */
export type EtcdSettings = {
  readonly [K in keyof typeof SETTINGS]: z.output<(typeof SETTINGS)[K]["type"]>;
};
