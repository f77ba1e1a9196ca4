import {
  classify,
  isAboutUser,
  restate,
  settle,
  trustOf,
  type Answer,
  type Endpoint,
  type EndpointProblem,
  type MemberClient,
  type ProblemKind,
} from "../../client";
import { getStatus, type MemberStatus } from "../../client/member-status";
import { issuerOf } from "../../x509/facts";
import { seeLogs } from "../check";
import type { CertificateRemedies } from "../options";
import { clientCertificateFault, serverCertificateFaults } from "./certificate-faults";
import { httpGet } from "./member-http";
import { probeEndpoint, type EndpointProbe, type ProbeOptions } from "./ports";

interface AskStatusOptions extends ProbeOptions {
  /** Returns the member's peer URLs, so that its peer certificate can be inspected if its status request times out. */
  readonly peerUrls: () => readonly string[];
  readonly remedies: CertificateRemedies | undefined;
}

/**
 * Requests a member's status, and returns it or the cause of the failure. If the error does not show the cause, opens
 * TLS and plain-text test connections to find it.
 */
export async function askStatus(
  member: MemberClient,
  options: AskStatusOptions,
): Promise<Answer<MemberStatus>> {
  const { endpoint } = member;
  const { callTimeoutMs, peerUrls } = options;

  const half = callTimeoutMs / 2;
  let probing: Promise<EndpointProbe> | undefined;
  const probeFor = (ms: number) => probeEndpoint(endpoint, peerUrls(), { ...options, callTimeoutMs: ms });
  // The test connections start halfway through the timeout, so that diagnosing a timeout takes no extra time.
  const timer = setTimeout(() => void (probing = probeFor(half)), half);

  const answer = await settle(getStatus(member));
  clearTimeout(timer);
  if (answer.ok || !needsProbe(answer.problem)) return answer;

  // A server that has ended the call does respond, but it may need more than half of the timeout.
  const probe = await (answer.problem.kind === "timed-out" && probing ? probing : probeFor(callTimeoutMs));
  const evidence = { ...options, endpoint, probe, problem: answer.problem };
  const problem = diagnose(evidence);
  return { ok: false, problem: (await metricsPortProblem({ ...evidence, problem })) ?? problem };
}

/**
 * Returns an error if the endpoint turns out to be etcd's metrics port (`--listen-metrics-urls`) instead of its client
 * port; otherwise `undefined`.
 */
async function metricsPortProblem(evidence: Evidence): Promise<EndpointProblem | undefined> {
  const { problem, endpoint, tls, callTimeoutMs } = evidence;
  if (problem.kind !== "not-etcd") return undefined;

  const inTheClear = { ...endpoint, url: endpoint.url.replace(/^https:/, "http:") };
  // This requests /metrics rather than /health, which fails on an unhealthy member.
  const getMetrics = (from: Endpoint) => httpGet(from, "/metrics", { tls, callTimeoutMs: callTimeoutMs / 2 });
  const answers = await Promise.allSettled([getMetrics(endpoint), getMetrics(inTheClear)]);
  const bodies = answers.flatMap((answer) => (answer.status === "fulfilled" ? [answer.value] : []));
  if (!bodies.some((body) => body.includes("\netcd_server_"))) return undefined;

  return restate(problem, "not-etcd", "this port only serves metrics", {
    remedy: "Use the member's client port, which is 2379 by default.",
  });
}

/** Connection errors that already name their cause, so that no test connections are needed to diagnose them. */
const connectionProblems: readonly ProblemKind[] = ["refused", "unknown-host", "no-route"];
const clusterProblems: readonly ProblemKind[] = ["no-leader", "no-quorum", "learner", "no-space", "corrupt"];

function needsProbe({ kind }: EndpointProblem): boolean {
  const isAboutAuth = isAboutUser(kind) || kind === "auth-not-enabled";
  return !isAboutAuth && ![...connectionProblems, ...clusterProblems].includes(kind);
}

/** The inputs for diagnosing a failed status request: its error, and the results of test connections. */
interface Evidence extends AskStatusOptions {
  /** The error with which the status request failed. */
  readonly problem: EndpointProblem;
  readonly probe: EndpointProbe;
  readonly endpoint: Endpoint;
}

/** Returns the likely cause of a failed status request, based on its error and on test connections to the port. */
function diagnose(evidence: Evidence): EndpointProblem {
  if (!evidence.probe.tls.connected) return diagnoseConnection(evidence);
  return evidence.endpoint.url.startsWith("https:") ? diagnoseTls(evidence) : diagnosePlainText(evidence);
}

function diagnoseConnection({ problem, probe, callTimeoutMs }: Evidence): EndpointProblem {
  const { tls } = probe;
  // The reset can arrive before Node reports the connection.
  if (problem.kind !== "timed-out") return closedConnection(problem, probe);
  if (tls.error !== undefined) return classify(tls.error);
  return restate(problem, "unreachable", `no connection within ${callTimeoutMs / 1000} s`, {
    remedy: "Check that the machine runs, then check routes, security groups and firewalls.",
  });
}

const USE_CLIENT_PORT =
  "If the endpoint is the member's peer port, use its client port, which is 2379 by default. Otherwise, use the CA that signed the certificate.";

function diagnoseTls(evidence: Evidence): EndpointProblem {
  const { problem, probe, endpoint, privateNetwork } = evidence;
  const { tls } = probe;
  if (tls.chain.length === 0) return diagnoseNoCertificate(evidence);

  const faultOfServer = serverCertificateFaults(tls, {
    hosts: [endpoint.serverName],
    usages: ["serverAuth"],
    trust: trustOf(evidence.tls),
    remedies: evidence.remedies,
    // Node accepts some certificates that Go would reject.
  }).find(({ kind }) => kind !== "server-certificate-invalid" || tls.chainError !== undefined);

  const isForeign =
    probe.overTls === "other" || (privateNetwork && isUnknownServer(probe, faultOfServer?.kind));
  if (isForeign && tls.answer !== "refused") return notEtcd(problem);

  if (faultOfServer !== undefined) {
    const { kind, message, remedy } = faultOfServer;
    // The name of the CA can show that it signs certificates for peers.
    const isPeerPort =
      kind === "server-certificate-unknown-ca" && /\bpeers?\b/i.test(issuerOf(tls.chain.at(-1)!));
    return restate(problem, kind, `the member's certificate ${message}`, {
      remedy: isPeerPort ? USE_CLIENT_PORT : remedy,
    });
  }

  if (tls.answer === "refused") {
    const fault = clientCertificateFault(tls.error, evidence.tls);
    const renew = fault.kind === "client-certificate-expired" ? evidence.remedies?.client : undefined;
    return restate(problem, fault.kind, fault.message, { remedy: renew ?? fault.remedy });
  }

  return problem.kind === "timed-out" ? diagnoseSilence(evidence) : problem;
}

/** Returns the cause of a failed call to an `https://` endpoint whose server has sent no certificate. */
function diagnoseNoCertificate(evidence: Evidence): EndpointProblem {
  const { problem, probe, privateNetwork } = evidence;
  if (probe.inTheClear === "etcd") {
    return restate(problem, "speaks-plain-text", "the member does not use TLS on this port", {
      remedy: "Use http:// for this endpoint, or enable TLS on the member.",
    });
  }
  if (probe.inTheClear === "other") return notEtcd(problem);
  if (probe.tls.error === undefined && problem.kind !== "speaks-plain-text") return diagnoseSilence(evidence);
  return privateNetwork ? notEtcd(problem) : closedConnection(problem, probe);
}

/**
 * Whether the server is probably not etcd: its certificate has an unknown CA, and `GET /version` over TLS returned no
 * etcd version.
 */
const isUnknownServer = (probe: EndpointProbe, fault: ProblemKind | undefined): boolean =>
  probe.overTls !== "etcd" && fault === "server-certificate-unknown-ca";

function diagnosePlainText(evidence: Evidence): EndpointProblem {
  const { problem, probe, privateNetwork } = evidence;
  const { tls } = probe;
  if (probe.inTheClear === "etcd") return problem;

  if (tls.chain.length > 0) {
    const isEtcd = tls.answer === "refused" || probe.overTls === "etcd";
    if (!isEtcd && (privateNetwork || probe.overTls === "other")) return notEtcd(problem);
    return restate(problem, "speaks-tls", "the member requires TLS", {
      remedy: "Use https:// for this endpoint.",
    });
  }

  if (probe.inTheClear === "other") return notEtcd(problem);
  if (problem.kind === "timed-out") return diagnoseSilence(evidence);
  return privateNetwork ? notEtcd(problem) : closedConnection(problem, probe);
}

/**
 * Returns a more specific problem if the port accepts connections and closes them without a response, as a load
 * balancer without a healthy member does. Otherwise, returns `problem`.
 */
function closedConnection(problem: EndpointProblem, { tls, inTheClear }: EndpointProbe): EndpointProblem {
  if (inTheClear !== "closed" || !["ECONNRESET", "EPIPE"].includes(tls.error ?? "")) return problem;
  return restate(problem, "disconnected", "accepts connections, and closes them without a response", {
    remedy: "If this is a load balancer or a proxy, check the members behind it, or use their client URLs.",
  });
}

const CHECK_SILENT_MEMBER =
  "If other members are down, start them: it may be waiting for a quorum. Otherwise, check its disk, its log and the endpoint, and restart it if it is frozen.";

/**
 * Returns the error for a member that accepts connections but does not respond. If the member's peer certificate is the
 * likely cause (expired, not yet valid or from the wrong CA), the error says so.
 */
function diagnoseSilence({ problem, probe, tls, remedies, callTimeoutMs }: Evidence): EndpointProblem {
  const silent = `connects, but no response within ${callTimeoutMs / 1000} s`;
  // An invalid peer certificate cuts the member off from its peers.
  const chain = probe.peerChain;
  // Peers may have a different CA from clients.
  const trust = tls?.peerCa && trustOf({ ca: tls.peerCa });
  const [fault] = serverCertificateFaults({ chain, chainError: undefined }, { trust, remedies });
  if (fault === undefined || fault.kind === "server-certificate-invalid") {
    return restate(problem, "timed-out", silent, { remedy: CHECK_SILENT_MEMBER + seeLogs() });
  }

  const subject = `${silent}: its peer certificate`;
  if (fault.kind !== "server-certificate-unknown-ca") {
    return restate(problem, "outdated-peer-certificate", `${subject} ${fault.message}`, fault);
  }

  const message = `${subject} is signed by another CA, "${issuerOf(chain[0]!)}"`;
  return restate(problem, "foreign-peer-certificate", message, {
    remedy: "Install the peer certificate, key and CA of this cluster, and restart the member.",
  });
}

function notEtcd(problem: EndpointProblem): EndpointProblem {
  return restate(problem, "not-etcd", "the server is not etcd", {
    remedy:
      "Correct the endpoint. If a proxy responds for the whole network, run this command on a machine inside it.",
  });
}
