import { quotedCommand } from "../../common/advice";
import { joinAnd } from "../../common/messages";
import { definesOwnCertificates, resolveAccess } from "../access";
import {
  DEFAULT_DOWNLOAD_BASE_URL,
  DEFAULT_RELEASE,
  OLDEST_SUPPORTED_RELEASE,
  pinnedSha256,
  pinningAdvice,
  releaseLine,
  releaseWithSha256,
} from "../etcd-release";
import { defaultArchitecture } from "../instance-types";
import { effectiveSettings, isKnownTo, releasesThatKnow, SETTING_KEYS } from "../settings";
import { TRAITS } from "../traits";
import { formatDuration } from "../units";
import { issueAt, type Rule } from "./rule";

const HEARTBEATS_PER_ELECTION = 5;

const OWN_FILES = ["client", "peer", "operator"] as const;

/** Matches paths that systemd hides from etcd, through ProtectHome= and PrivateTmp= in templates/etcd.service.hbs. */
const HIDDEN_FROM_ETCD = /^\/(home|root|run\/user|tmp|var\/tmp)(\/|$)/;

/**
 * Validation rules for the definition's etcd release, settings and TLS. Some repeat etcd's own startup checks: see
 * `Validate` in https://github.com/etcd-io/etcd/blob/release-3.6/server/embed/config.go
 */
export const etcdRules: readonly Rule[] = [
  function* releaseSupported({ etcd }) {
    const release = etcd.release;
    if (release !== undefined && releaseLine(release) === undefined) {
      yield issueAt(
        "etcd.release",
        `must be ${OLDEST_SUPPORTED_RELEASE} or newer, got "${release}"`,
        `use a supported release, e.g. ${DEFAULT_RELEASE}`,
      );
    }
  },
  function* sha256Required({ etcd, aws, target }) {
    const { release, sha256, downloadBaseUrl } = etcd;
    if (release === undefined || releaseLine(release) === undefined || TRAITS[target].isOnThisMachine) return;
    const { definesArchitecture } = TRAITS[target];
    const architecture =
      definesArchitecture && aws ? (aws.architecture ?? defaultArchitecture(aws.instanceType)) : undefined;
    const missing = (architecture === undefined ? (["amd64", "arm64"] as const) : [architecture]).filter(
      (candidate) => sha256?.[candidate] === undefined && pinnedSha256(release, candidate) === undefined,
    );
    if (missing.length > (definesArchitecture ? 0 : 1)) {
      yield issueAt(
        "etcd.release",
        `has no known SHA-256 checksum for ${joinAnd(missing)}, got "${release}"`,
        pinningAdvice(release, missing, downloadBaseUrl),
      );
    }
  },
  function* sha256NeedsRelease({ etcd }) {
    // The checksum would no longer match after an update of this package has changed the default release.
    if (etcd.release === undefined && (etcd.sha256?.amd64 ?? etcd.sha256?.arm64) !== undefined) {
      yield issueAt("etcd.sha256", "requires etcd.release", "set etcd.release, or remove etcd.sha256");
    }
  },
  function* sha256MatchesRelease({ etcd }) {
    const { release } = etcd;
    if (release === undefined) return;
    const remedy = "change etcd.release and etcd.sha256 together";
    // A custom mirror may have custom builds.
    const isOfficial = etcd.downloadBaseUrl === DEFAULT_DOWNLOAD_BASE_URL;

    for (const architecture of ["amd64", "arm64"] as const) {
      const given = etcd.sha256?.[architecture];
      const pinned = pinnedSha256(release, architecture);
      if (given === undefined || given === pinned) continue;

      const path = `etcd.sha256.${architecture}`;
      const owner = releaseWithSha256(given);
      if (owner !== undefined && owner !== release) {
        yield issueAt(path, `is the checksum of etcd ${owner}, not of ${release}`, remedy);
      } else if (isOfficial && pinned !== undefined) {
        yield issueAt(
          path,
          `must be ${pinned} for etcd ${release}, got "${given}"`,
          `${remedy}, or remove etcd.sha256; for your own build, also set etcd.downloadBaseUrl`,
        );
      }
    }
  },
  function* settingSupportedByRelease({ etcd, target }) {
    // Without a release, the local target uses the installed etcd, which is checked when a member starts.
    const release = etcd.release ?? (TRAITS[target].isOnThisMachine ? undefined : DEFAULT_RELEASE);
    if (release === undefined || releaseLine(release) === undefined) return;
    for (const key of SETTING_KEYS) {
      if (etcd.settings[key] !== undefined && !isKnownTo(key, release)) {
        yield issueAt(
          `etcd.settings.${key}`,
          `is not supported by etcd ${release}, only by ${releasesThatKnow(key)}`,
          "remove it, or use another release",
        );
      }
    }
  },
  function* electionTimeoutAndHeartbeats({ etcd }) {
    const given = etcd.settings;
    const { heartbeatInterval = 0, electionTimeout = 0 } = effectiveSettings(given, DEFAULT_RELEASE);
    const least = HEARTBEATS_PER_ELECTION * heartbeatInterval;
    if (electionTimeout < least) {
      yield given.electionTimeout === undefined
        ? issueAt(
            "etcd.settings.heartbeatInterval",
            `must be at most a fifth of the election timeout (${formatMs(electionTimeout)}), got ${formatMs(heartbeatInterval)}`,
            `lower it, or set electionTimeout to ${formatMs(least)} or more`,
          )
        : issueAt(
            "etcd.settings.electionTimeout",
            `must be at least ${HEARTBEATS_PER_ELECTION} times the heartbeat interval (${formatMs(heartbeatInterval)}), got ${formatMs(electionTimeout)}`,
            `set it to ${formatMs(least)} or more`,
          );
    }
  },
  function* compactionRetentionMatchesMode({ etcd }) {
    const { autoCompactionMode: mode = "periodic", autoCompactionRetention: retention } = etcd.settings;
    const place = "etcd.settings.autoCompactionRetention";

    if (retention === undefined) {
      if (mode === "revision") {
        yield issueAt(
          place,
          "is required with autoCompactionMode: revision",
          "set the number of revisions to keep, e.g. 1000",
        );
      }
    } else if ("revisions" in retention) {
      if (mode === "periodic" && retention.revisions !== 0) {
        yield issueAt(
          place,
          `must be a duration with autoCompactionMode: periodic, got ${retention.revisions}`,
          // See `parseCompactionRetention` in etcd's server/embed/etcd.go.
          `etcd reads this number as hours: write "${retention.revisions}h"`,
        );
      }
    } else if (mode === "revision" && retention.durationMs !== 0) {
      yield issueAt(
        place,
        `must be a number of revisions with autoCompactionMode: revision, got ${formatDuration(retention.durationMs)}`,
        "use e.g. 1000, or set autoCompactionMode: periodic",
      );
    }
  },
  function* tlsSettingsNeedTls({ etcd, tls }) {
    for (const key of ["cipherSuites", "tlsMinVersion", "tlsMaxVersion"] as const) {
      if (tls === false && etcd.settings[key] !== undefined) {
        yield issueAt(
          `etcd.settings.${key}`,
          "has no effect with tls: false",
          "remove it, or remove tls: false",
        );
      }
    }
  },
  function* tlsVersionRange({ etcd }) {
    const { tlsMinVersion, tlsMaxVersion, cipherSuites } = etcd.settings;
    if (tlsMinVersion !== "TLS1.3") return;
    if (tlsMaxVersion === "TLS1.2") {
      yield issueAt(
        "etcd.settings.tlsMaxVersion",
        'must not be older than tlsMinVersion "TLS1.3", got "TLS1.2"',
        "remove it",
      );
    } else if (cipherSuites !== undefined) {
      yield issueAt(
        "etcd.settings.cipherSuites",
        "must not be set with tlsMinVersion: TLS1.3, whose cipher suites are fixed",
        "remove it, or set tlsMinVersion: TLS1.2",
      );
    }
  },
  // The keys of other certificates are not known here.
  function* cipherSuitesMatchCertificates({ etcd, tls }) {
    const suites = etcd.settings.cipherSuites;
    // HTTP/2, which gRPC uses, does not allow CBC: https://www.rfc-editor.org/rfc/rfc9113#appendix-A
    if (
      tls !== false &&
      tls?.client === undefined &&
      suites?.every((suite) => !suite.includes("_ECDSA_") || suite.includes("_CBC_"))
    ) {
      yield issueAt(
        "etcd.settings.cipherSuites",
        `must contain a cipher suite for HTTP/2 and the ECDSA keys of the members, got only ${suites.join(", ")}`,
        "add TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256",
      );
    }
  },
  function* ownFilesComplete({ tls }) {
    if (tls === undefined || tls === false) return;
    const missing = OWN_FILES.filter((key) => tls[key] === undefined);
    if (missing.length === OWN_FILES.length) return;
    for (const key of missing) {
      yield issueAt(`tls.${key}`, "is missing; it needs caFile, certFile and keyFile");
    }
  },
  function* extraNamesNeedManagedCertificates({ tls }) {
    if (tls !== false && tls?.extraNames !== undefined && tls.client !== undefined) {
      yield issueAt(
        "tls.extraNames",
        "has no effect with your own certificates",
        "remove it, and add the names to the certificate in tls.client.certFile",
      );
    }
  },
  function* lifetimeNeedsManagedCertificates({ tls }) {
    if (tls !== false && tls?.lifetime !== undefined && tls.client !== undefined) {
      yield issueAt("tls.lifetime", "has no effect with your own certificates", "remove it");
    }
  },
  function* authNeedsTls({ auth, tls }) {
    if (auth === true && tls === false) {
      yield issueAt(
        "auth",
        "needs TLS: with tls: false, no user could log in",
        `set auth: false; if the cluster already has TLS, run ${quotedCommand("up")} with that edit alone first`,
      );
    }
  },
  function* gatewayNeedsManagedCertificates(definition) {
    const isOn = definition.etcd.settings.enableGrpcGateway === true;
    if (isOn && definesOwnCertificates(definition) && resolveAccess(definition).auth === true) {
      yield issueAt(
        "etcd.settings.enableGrpcGateway",
        "must not be true with your own certificates and authentication: the gateway runs requests as the member's user",
        "remove it; for Patroni, see docs/patroni.md#your-own-certificates",
      );
    }
  },
  function* peersHaveTheirOwnCa(definition) {
    const { client, peer } = definition.tls || {};
    if (client !== undefined && client.caFile === peer?.caFile && resolveAccess(definition).auth === true) {
      yield issueAt(
        "tls.peer.caFile",
        "must differ from tls.client.caFile with authentication: a client could connect as a peer, and bypass its permissions",
        "use a separate CA for peers; in a running cluster, set auth: keep until you have followed docs/certificates.md#give-the-peers-their-own-ca",
      );
    }
  },
  function* tlsFilesVisibleToEtcd({ tls, target }) {
    if (tls === undefined || tls === false || TRAITS[target].isOnThisMachine) return;
    for (const plane of ["client", "peer"] as const) {
      for (const file of ["caFile", "certFile", "keyFile"] as const) {
        if (tls[plane] !== undefined && HIDDEN_FROM_ETCD.test(tls[plane][file])) {
          yield issueAt(
            `tls.${plane}.${file}`,
            `must be readable by etcd, got "${tls[plane][file]}"`,
            "move it to e.g. /etc/etcd/tls: the systemd unit has no access to /home, /root and /tmp",
          );
        }
      }
    }
  },
  function* leaseCheckpointPersistNeedsCheckpoint({ etcd: { settings } }) {
    if (settings.leaseCheckpointPersist === true && settings.leaseCheckpoint !== true) {
      yield issueAt(
        "etcd.settings.leaseCheckpointPersist",
        "requires leaseCheckpoint",
        "set leaseCheckpoint: true, or remove leaseCheckpointPersist",
      );
    }
  },
  function* metricsPortConflict({ etcd, aws, target }) {
    const { metricsPort: port, clientPort, peerPort } = etcd;
    if (aws === undefined && TRAITS[target].isOnThisMachine) return;
    if (port !== clientPort && port !== peerPort) return;

    const kind = port === clientPort ? "client" : "peer";
    const message = `must not be the ${kind} port of the members, got ${port}`;
    yield issueAt("etcd.metricsPort", message, "use e.g. 2381");
  },
];

/** Formats a duration, in milliseconds unless it is whole seconds: `1500ms` instead of `1s500ms`. */
function formatMs(ms: number): string {
  return ms % 1000 === 0 ? formatDuration(ms) : `${ms}ms`;
}
