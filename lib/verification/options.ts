import type { ClientsState, WantedClient } from "../access/clients";
import type { Address, EndpointProblem, ProblemKind, TlsOptions, UserCredentials } from "../client";
import { UsageError, type Diagnostic } from "../common/errors";

/**
 * Identifies the cluster to check: either by its client URLs (`endpoints`), or by a description of the members that it
 * should have (`expectation`).
 */
export type ClusterEndpoints =
  | {
      /** Endpoints of any etcd cluster, for example `http://127.0.0.1:2379`. */
      readonly endpoints: readonly string[];
      readonly expectation?: undefined;
    }
  | {
      /** The expected members and configuration to check the cluster against, including the members' endpoints. */
      readonly expectation: ClusterExpectation;
      readonly endpoints?: undefined;
    };

/** The cluster to check, and how to connect to it. */
export type ClusterConnection = ClusterEndpoints & {
  /**
   * The timeout of a single request to etcd, in milliseconds; at most an hour.
   * @default 5000
   */
  readonly callTimeoutMs?: number | undefined;
  /**
   * The CAs, client certificate and key for TLS connections.
   * @default - Node's own CAs and no client certificate for `https://`, nothing for `http://`
   */
  readonly tls?: TlsOptions | undefined;
  /**
   * Whether the cluster may be in a private network that this machine cannot reach. If so, the verdict is `unreachable`
   * instead of `unhealthy` when no endpoint can be reached. A server that is not etcd, such as a proxy for the whole
   * network, then counts as unreachable. So does a peer port that accepts no connection within a second.
   * @default false
   */
  readonly privateNetwork?: boolean | undefined;
  /**
   * The address to connect to for an endpoint, for example the local end of a tunnel. Certificates are still checked
   * against the endpoint's host.
   * @default - the endpoint's own host and port
   */
  readonly connectTo?: ((endpoint: string) => Address | undefined) | undefined;
  /**
   * Returns why an endpoint cannot be reached, if the caller knows, for example because its tunnel has closed. The
   * report shows this reason instead of the connection error, which is passed as `problem`.
   * @default - the connection error is reported
   */
  readonly tunnelFailure?:
    ((endpoint: string, problem?: EndpointProblem) => TunnelFailure | undefined) | undefined;
  /**
   * The etcd user to log in as, if authentication is enabled.
   * @default - none, or the common name of the client certificate
   */
  readonly user?: UserCredentials | undefined;
  /** Cancels the operation, which removes any test keys that it wrote and then rejects with the signal's reason. */
  readonly signal?: AbortSignal | undefined;
};

/** Why this machine cannot reach an endpoint. */
export interface TunnelFailure extends Diagnostic {
  /** The kind of problem to report for the endpoint. @default "unreachable" */
  readonly kind?: ProblemKind | undefined;
}

/** The state of the backups that cdktf-etcd manages. */
export interface BackupReport {
  readonly location: string;
  /** Whether the members take a backup automatically every hour. */
  readonly isHourly: boolean;
  readonly latest?: {
    readonly name: string;
    readonly time: Date;
    /**
     * The result of the backup's integrity check. `unchecked` means that the backup is too large to verify its
     * checksum, and has passed only a test for truncation.
     */
    readonly state: "whole" | "broken" | "no-checksum" | "unchecked";
  };
  /** Problems with the backups. They are warnings, unless `isFailure` is set. */
  readonly problems: readonly (Diagnostic & { readonly isFailure?: boolean })[];
}

/** Why a cluster has no {@link BackupReport}: its backups are disabled, or its definition was not found. */
export type NoBackupReport = "disabled" | "no-definition";

/** A member whose machine could not be inspected. */
export interface UninspectedMachine {
  readonly name: string;
  readonly failure: string;
}

/** What was found on the machine of a running member. */
export interface MachineReport {
  readonly name: string;
  /** What would keep the member from starting or from taking backups after a reboot. */
  readonly problems: readonly Diagnostic[];
  /** Why the member's data is at risk on its disk. @default - it is not */
  readonly diskProblem?: Diagnostic | undefined;
}

/** What was found on each member's machine, unless the definition was not found. */
export type MachineReports = readonly (MachineReport | UninspectedMachine)[] | "no-definition";

/**
 * The default timeout of one etcd request, the same as etcdctl's `--command-timeout`. It is not shorter, because
 * healthy members on a busy machine have taken more than 2 s to respond.
 */
export const defaultCallTimeoutMs = 5000;
/**
 * The longest allowed call timeout. The limit catches typos; beyond 2^31 ms Node's timers fire at once:
 * https://nodejs.org/api/timers.html#settimeoutcallback-delay-args
 */
export const longestCallTimeoutMs = 60 * 60 * 1000;

/**
 * Returns the call timeout in milliseconds, or its default.
 *
 * @throws UsageError if it is out of range
 */
export function callTimeoutOf(options: { readonly callTimeoutMs?: number | undefined }): number {
  const callTimeoutMs = options.callTimeoutMs ?? defaultCallTimeoutMs;
  if (!(callTimeoutMs > 0 && callTimeoutMs <= longestCallTimeoutMs)) {
    throw new UsageError(`the call timeout must be between 1 ms and 1 h, got ${callTimeoutMs} ms`);
  }
  return callTimeoutMs;
}

/** A member that the cluster should have. */
export interface ExpectedMember {
  /** etcd's `--name`. */
  readonly name: string;
  /** Client endpoint that is checked, for example `https://10.0.1.10:2379`. */
  readonly endpoint: string;
  /** The peer URLs that etcd's member list should have for this member, in any order. */
  readonly peerUrls: readonly string[];
  /** The client URLs that etcd's member list should have for this member, in any order. @default - not compared */
  readonly clientUrls?: readonly string[] | undefined;
  /**
   * When the member's operating system was installed (ISO 8601). The check `os-image` warns if that was long ago.
   * @default - its age is not checked
   */
  readonly installedAt?: string | undefined;
}

/** The members and settings that a cluster should have. Verification compares the running cluster with them. */
export interface ClusterExpectation {
  /** The name of the cluster, as shown in the report. */
  readonly clusterName?: string | undefined;
  /** Where the cluster runs, as shown in the report's summary line, such as `on AWS`. @default - omitted */
  readonly location?: string | undefined;
  readonly members: readonly ExpectedMember[];
  /**
   * Release that every member must run, for example `3.5.16`, or `3.5` for any of its patches.
   * @default - any; different releases are a warning
   */
  readonly release?: string | undefined;
  /**
   * Names of the members that should be learners.
   * @default - none
   */
  readonly learners?: readonly string[] | undefined;
  /**
   * Returns advice on starting the named member, shown if its endpoint refuses connections.
   * @default - general advice to start etcd or correct the endpoint
   */
  readonly startRemedy?: ((memberName: string) => string) | undefined;
  /**
   * The advice to show for certificates that have expired, expire soon or are not yet valid.
   * @default - general advice, such as to replace the certificate file
   */
  readonly certificateRemedies?: CertificateRemedies | undefined;
  /**
   * Members that are still joining the cluster, in addition to `members`. They are not checked, and their entries in
   * etcd's member list are ignored.
   * @default - none
   */
  readonly joining?: readonly ExpectedMember[] | undefined;
  /**
   * The etcd users that the members log in as to take backups and, on AWS, to join the cluster. If authentication is
   * enabled, each must have the root role and no password.
   * @default - none
   */
  readonly memberUsers?: readonly string[] | undefined;
  /** Whether etcd authentication should be enabled (`true`) or disabled (`false`). @default - not compared */
  readonly auth?: boolean | undefined;
  /** @internal Without `auth`: whether to warn if authentication is off. @default false */
  readonly warnsIfOpen?: boolean | undefined;
  /** @internal What the definition says about applications. @default - their users are not compared */
  readonly clients?: ClientsExpectation | undefined;
  /** Whether `cdktf-etcd roll` only restarts a member with `--allow-downtime`. For advice. @default false */
  readonly restartNeedsDowntime?: boolean | undefined;
  /** Whether a RAM disk or a nearly full disk is only a warning. @default false */
  readonly toleratesDiskProblems?: boolean | undefined;
  /**
   * Whether the members still need a rolling update (`cdktf-etcd roll`). If so, an unexpected etcd {@link release} is
   * a warning instead of a failure.
   * @default false
   */
  readonly isRollPending?: boolean | undefined;
  /** Whether `cdktf-etcd pki` has issued the members' certificates. @default - unknown */
  readonly hasManagedPki?: boolean | undefined;
  /**
   * Returns a client certificate without a common name (CN), and its key. Used to test that etcd's HTTP gateway rejects
   * anonymous requests.
   * @default - the certificate in `tls`, if it has no common name
   */
  readonly gatewayClient?: (() => Pick<TlsOptions, "cert" | "key"> | undefined) | undefined;
}

/** @internal The `clients` of a definition, and how to report a difference. */
export interface ClientsExpectation {
  /** Returns the declared clients, for which it reads their files; undefined without the key `clients`. */
  readonly declared: (() => readonly WantedClient[]) | undefined;
  /** Names of the users of administrators and members. */
  readonly ours: readonly string[];
  /** The users as this command has read them before. @default - it has not */
  readonly knownUsers?: ClientsState | undefined;
  /** Whether a difference from `clients` or `auth` is only a warning, because the command does not apply them. */
  readonly toleratesDifferences: boolean;
  /** Whether a user that no definition has declared is only a warning. */
  readonly toleratesUndeclared: boolean;
}

/**
 * The advice to show for each kind of certificate problem. `client` is for an expired or expiring client certificate;
 * the other keys are for the members' certificates.
 */
export type CertificateRemedies = {
  readonly [Fault in "expired" | "not-yet-valid" | "outdated-ca" | "client"]?: string | undefined;
};
