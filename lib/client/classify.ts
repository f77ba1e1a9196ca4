import { EndpointProblem, type ProblemKind } from "./problem";

interface Row {
  readonly kind: ProblemKind;
  readonly pattern: RegExp;
  /**
   * Restricts this error-matching rule to etcd requests that need a quorum (true), or to those that do not (false).
   * @default - all requests
   */
  readonly needsQuorum?: boolean;
  /** The error message for the user, or a function that builds it from the call's timeout (0 if unknown). */
  readonly message: string | ((timeoutMs: number) => string);
  readonly remedy: string;
}

const startEtcd = "Start etcd (its log says why it stopped), or correct the endpoint.";
const restoreQuorum = "Start the missing members. A quorum needs more than half of the voting members.";
const checkCertificates =
  "Check the CA and client certificate given, and the issuer, host names and expiry date of the member's certificate.";
const renewServer = "Replace the certificate file. etcd reloads it without a restart.";
const trustedClient =
  "Use a client certificate that is signed by the member's client CA (--trusted-ca-file).";

/**
 * Matches the error messages of a gRPC call that timed out. These include "context deadline exceeded" and
 * "Call cancelled", which occur when etcd notices the deadline before the client does.
 */
const DEADLINE = /DEADLINE_EXCEEDED|Deadline exceeded|CANCELLED: Call cancelled/i;

/** Error classification rule: a timeout of an etcd request that needs a quorum is reported as `"no-quorum"`. */
const NOT_COMMITTED: Row = {
  kind: "no-quorum",
  needsQuorum: true,
  pattern: DEADLINE,
  message: (ms) => {
    const after = ms === 0 ? "" : ` after ${ms} ms`;
    return `timed out${after}: no quorum, an election, or slow disks`;
  },
  remedy: `${restoreQuorum} If all members are running, check their disks and load.`,
};

const TIMED_OUT: Row = {
  kind: "timed-out",
  pattern: DEADLINE,
  message: (ms) => (ms === 0 ? "no response" : `no response within ${ms} ms`),
  remedy:
    "Check whether the member is frozen, overloaded or waiting for a disk. On a slow network, raise the call timeout.",
};

/**
 * Rules that classify a failed request by its error message, because the etcd3 library drops gRPC's status codes. The
 * first match wins. The messages come from etcd (api/v3rpc/rpctypes/error.go), Node, OpenSSL and gRPC.
 */
const rows: readonly Row[] = [
  { kind: "refused", pattern: /ECONNREFUSED/, message: "connection refused", remedy: startEtcd },
  {
    kind: "unknown-host",
    pattern: /ENOTFOUND|EAI_AGAIN|Name resolution failed|Failed to parse DNS/,
    message: "the host name does not resolve",
    remedy: "Correct the endpoint, or run this command on a machine that can resolve the name.",
  },
  {
    kind: "no-route",
    pattern: /EHOSTUNREACH|ENETUNREACH|EHOSTDOWN|EADDRNOTAVAIL/,
    message: "no route to the host",
    remedy: "Check that the member's machine is running, and that this machine has a route to it.",
  },
  {
    kind: "server-certificate-expired",
    pattern: /certificate has expired|CERT_HAS_EXPIRED/i,
    message: "the member's certificate has expired",
    remedy: renewServer,
  },
  {
    kind: "server-certificate-not-yet-valid",
    pattern: /certificate is not yet valid|CERT_NOT_YET_VALID/i,
    message: "the member's certificate is not yet valid",
    remedy: "Check the clocks of this machine and of the machine that issued the certificate.",
  },
  {
    kind: "server-certificate-wrong-name",
    pattern: /ALTNAME_INVALID/,
    message: "the member's certificate is not valid for this host",
    remedy:
      "Issue a certificate with this host as a subject alternative name, or use an endpoint that the certificate lists.",
  },
  {
    kind: "server-certificate-unknown-ca",
    pattern: /unable to (?:verify|get)|self[- ]signed|certificate signature failure/i,
    message: "the member's certificate is signed by an unknown CA",
    remedy: "Use the CA that signed it.",
  },
  {
    kind: "server-certificate-invalid",
    pattern:
      /unsuitable certificate purpose|invalid CA certificate|certificate signing|too weak|path length/i,
    message: "the member's certificate is invalid",
    remedy: checkCertificates,
  },
  {
    kind: "client-certificate-expired",
    pattern: /alert certificate expired|alert number 45\b/i,
    message: "the client certificate has expired, or is not yet valid",
    remedy: "Renew it. If it is new, check the clocks of the member and of the machine that issued it.",
  },
  {
    kind: "client-certificate-missing",
    pattern: /alert certificate required|alert number 116\b/i,
    message: "the member requires a client certificate",
    remedy: trustedClient,
  },
  {
    kind: "client-certificate-unknown-ca",
    pattern: /alert unknown ca|alert number 48\b/i,
    message: "the client certificate is signed by a CA that the member does not trust",
    remedy: trustedClient,
  },
  {
    kind: "client-certificate-refused",
    pattern: /alert bad certificate|alert number 42\b/i,
    message: "the member rejected the client certificate, or requires one",
    remedy: trustedClient,
  },
  {
    // etcd reads both files at each handshake, and Go's TLS server sends this alert if that fails.
    kind: "tls",
    pattern: /alert internal error|alert number 80\b/i,
    message: "the member cannot load its certificate or key",
    remedy: "Check that both files exist and match, and that etcd can read them. Its log names the file.",
  },
  {
    kind: "speaks-plain-text",
    pattern: /before secure TLS connection|wrong version number|EPROTO/i,
    message: "the member does not use TLS on this port",
    remedy: "Use http:// for this endpoint, or enable TLS on the member.",
  },
  {
    kind: "speaks-tls",
    pattern: /Failed to connect/,
    message: "the server does not accept plain-text gRPC",
    remedy: "Use https:// if the member uses TLS. Otherwise, check which program uses the port.",
  },
  {
    // The error of Node's HTTP/2 client for a response in another protocol, and that of gRPC for a web server.
    kind: "not-etcd",
    pattern: /Last error: (?:Error: )?Protocol error|Received HTTP status code 404/,
    message: "the server does not speak gRPC",
    remedy:
      "Correct the endpoint: another program or a proxy responds. Clients use port 2379 by default, not 2380.",
  },
  {
    kind: "tls",
    pattern: /\bERR_(?:SSL|TLS|OSSL)|SSL alert|SSL routines/i,
    message: "the TLS handshake failed",
    remedy: checkCertificates,
  },
  {
    kind: "user-required",
    pattern: /user name is empty/,
    message: "authentication is enabled, but no user was given",
    remedy: "Pass a user that can read and write the keys.",
  },
  {
    kind: "wrong-password",
    pattern: /user name not found/,
    message: "the user does not exist",
    remedy: "Use another user, or create this one. For a client certificate, it is the common name.",
  },
  {
    kind: "wrong-password",
    pattern: /authentication failed/,
    message: "wrong user name or password",
    remedy: "Check the user name and the password.",
  },
  {
    kind: "permission-denied",
    pattern: /permission denied|PERMISSION_DENIED/,
    message: "permission denied",
    remedy: "Grant the permission to one of the user's roles.",
  },
  {
    kind: "auth-not-enabled",
    pattern: /authentication is not enabled/,
    message: "a user was given, but authentication is not enabled",
    remedy: "Omit the user, or enable authentication.",
  },
  {
    kind: "invalid-token",
    pattern: /invalid auth token|revision of auth store is old/,
    message: "the authentication token is no longer valid",
    remedy: "Run the command again: users or roles have changed, or the member was restarted.",
  },
  {
    kind: "corrupt",
    pattern: /corrupt cluster/,
    message: "the alarm CORRUPT is active: etcd refuses reads and writes",
    remedy: "The check `no-alarms` of `cdktf-etcd verify` names the repair.",
  },
  { kind: "no-leader", pattern: /etcdserver: no leader/, message: "no leader", remedy: restoreQuorum },
  {
    kind: "learner",
    pattern: /rpc not supported for learner/,
    message: "learners do not support this request",
    remedy: "Use the endpoint of a voting member.",
  },
  {
    kind: "no-space",
    pattern: /database space exceeded/,
    message: "database space exceeded",
    remedy: "The check `no-alarms` of `cdktf-etcd verify` names the steps.",
  },
  {
    kind: "lease-not-found",
    pattern: /requested lease not found|is expired or revoked/,
    message: "lease not found: it has expired or was revoked",
    remedy: "Grant a new one.",
  },
  {
    kind: "compacted",
    pattern: /required revision has been compacted/,
    message: "the revision has been compacted",
    remedy: "Use a newer revision, or omit it to read the current keys.",
  },
  {
    kind: "too-large",
    pattern: /request is too large|too many operations|received message larger than max/,
    message: "the request is too large",
    remedy: "The limit is 1.5 MiB by default: see etcd's --max-request-bytes.",
  },
  {
    kind: "no-quorum",
    pattern: /etcdserver: request timed out|UNKNOWN: context deadline exceeded|leader changed/,
    message: "no quorum: the request was not committed",
    remedy: restoreQuorum,
  },
  NOT_COMMITTED,
  TIMED_OUT,
  {
    kind: "disconnected",
    pattern:
      /ECONNRESET|EPIPE|ETIMEDOUT|socket hang up|Connection dropped|Channel closed|closed with error|GOAWAY/i,
    message: "connection lost",
    remedy: "Check in the member's log whether it was stopped or restarted.",
  },
  {
    // gRPC reports this if it has lost a connection and is still reconnecting.
    kind: "disconnected",
    pattern: /No connection established\. Last error: null/,
    message: "connection lost, and reconnecting failed",
    remedy: "Check whether etcd is running on this member. If not, its log says why it stopped.",
  },
];

/** Details of a failed call to etcd that {@link classify} needs in order to explain a timeout. */
export interface FailedCall {
  readonly callTimeoutMs: number;
  /** Whether the call needs a quorum. If so, a timeout is reported as `no-quorum` instead of `timed-out`. */
  readonly needsQuorum: boolean;
}

/**
 * Converts an error of etcd, gRPC, Node or OpenSSL into an {@link EndpointProblem}. Known errors get advice on a fix.
 */
export function classify(
  error: unknown,
  call: FailedCall = { callTimeoutMs: 0, needsQuorum: false },
): EndpointProblem {
  if (error instanceof EndpointProblem) return error;
  const detail = error instanceof Error ? error.message : String(error);
  const row = rows.find(
    ({ needsQuorum = call.needsQuorum, kind, pattern }) =>
      needsQuorum === call.needsQuorum && (pattern.test(detail) || detail.includes(kindMarker(kind))),
  );
  return row === undefined
    ? new EndpointProblem("unknown", withoutCode(detail), { detail, cause: error })
    : fromRow(row, detail, call.callTimeoutMs, error);
}

/**
 * Returns a tag such as `[timed-out]` to put in an error message, so that {@link classify} recognizes the kind of
 * error. It is needed for errors that pass through gRPC, which keeps only their text.
 */
export const kindMarker = (kind: ProblemKind): string => `[${kind}]`;

/** Creates the error for a call that a member did not answer in time. */
export function timedOut(callTimeoutMs: number, { needsQuorum = false } = {}): EndpointProblem {
  const row = needsQuorum ? NOT_COMMITTED : TIMED_OUT;
  return fromRow(row, `timed out after ${Math.round(callTimeoutMs)} ms`, callTimeoutMs);
}

/** Creates an {@link EndpointProblem} with the standard message and advice for `kind`. */
export function endpointProblem(kind: ProblemKind, detail: string): EndpointProblem {
  return fromRow(standardRow(kind), detail);
}

/** Returns the standard message and advice for `kind`. */
export const standardRow = (kind: ProblemKind): Row => rows.find((row) => row.kind === kind)!;

function fromRow(
  { kind, message, remedy }: Row,
  detail: string,
  callTimeoutMs = 0,
  cause?: unknown,
): EndpointProblem {
  const text = typeof message === "string" ? message : message(Math.round(callTimeoutMs));
  return new EndpointProblem(kind, text, { remedy, detail, cause });
}

/** Removes gRPC's status code from a message: `14 UNAVAILABLE: text` -> `text` */
function withoutCode(detail: string): string {
  return detail.replace(/^(?:\w+Error: )?\d+ [A-Z_]+: /, "");
}
