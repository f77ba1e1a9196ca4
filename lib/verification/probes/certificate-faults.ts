import { trustOf, type ProblemKind, type TlsOptions } from "../../client";
import { standardRow } from "../../client/classify";
import type { Diagnostic } from "../../common/errors";
import { isSignedByAny, issuerOf, subjectOf } from "../../x509/facts";
import { faultsOf, type Fault, type Requirements } from "../../x509/faults";
import { certificatesIn } from "../../x509/pem";
import type { CertificateRemedies } from "../options";
import type { TlsHandshake } from "./tls-handshake";

interface CertificateFault extends Diagnostic {
  readonly kind: ProblemKind;
}

const reissue =
  "Issue a new certificate for servers and clients, with a P-256 or RSA 2048 key and a SHA-256 signature.";

const ofServer: Readonly<Record<Fault["kind"], Omit<CertificateFault, "message">>> = {
  "unknown-ca": {
    kind: "server-certificate-unknown-ca",
    remedy:
      "Use the CA that signed it. If it is an intermediate CA, append its certificate to the member's certificate file. If the certificate belongs to another cluster, correct the endpoint or the certificate.",
  },
  "outdated-ca": {
    kind: "server-certificate-expired",
    remedy: "Use the renewed certificate of this CA, here and in the member's certificate file.",
  },
  expired: standardRow("server-certificate-expired"),
  "not-yet-valid": standardRow("server-certificate-not-yet-valid"),
  "wrong-name": standardRow("server-certificate-wrong-name"),
  unsuitable: { kind: "server-certificate-invalid", remedy: reissue },
};

/**
 * Returns the reasons why clients would reject a server's certificate, the most important first. Each has a message,
 * such as `expired on …`, and a remedy.
 */
export function serverCertificateFaults(
  { chain, chainError }: Pick<TlsHandshake, "chain" | "chainError">,
  { remedies, ...requirements }: Requirements & { readonly remedies?: CertificateRemedies | undefined },
  now = new Date(),
): CertificateFault[] {
  const faults = faultsOf(chain, requirements, now);
  if (faults.length === 0 && requirements.trust !== undefined && chainError !== undefined) {
    return [{ ...ofServer.unsuitable, message: `is invalid: ${chainError}` }];
  }

  const overrides: Readonly<Record<string, string | undefined>> = remedies ?? {};
  return faults.map(({ kind, message }) => ({
    kind: ofServer[kind].kind,
    message,
    remedy: overrides[kind] ?? ofServer[kind].remedy,
  }));
}

/**
 * Explains why a server rejected our client certificate, and how to fix it. Inspects the certificate as well as the
 * server's TLS alert, because etcd 3.4 sends `bad certificate` whatever the cause.
 *
 * @param alert Node's error code for the server's TLS alert
 */
export function clientCertificateFault(
  alert: string | undefined,
  tls: TlsOptions = {},
  now = new Date(),
): CertificateFault {
  const remedy =
    "Use a client certificate that is signed by the member's client CA (--trusted-ca-file). If it is signed by an intermediate CA, append the certificate of that CA to the client certificate file.";
  const chain = certificatesIn(tls.cert);
  const [certificate] = chain;
  if (certificate === undefined) {
    return {
      kind: "client-certificate-missing",
      message: "the member requires a client certificate",
      remedy,
    };
  }

  const file = tls.certFile === undefined ? "" : ` ${tls.certFile}`;
  const given = `the client certificate${file} ("${subjectOf(certificate)}")`;
  const [fault] = faultsOf(chain, { usages: ["clientAuth"] }, now);
  if (fault?.kind === "expired" || fault?.kind === "not-yet-valid") {
    return {
      kind: `client-certificate-${fault.kind}`,
      message: `${given} ${fault.message}`,
      remedy: fault.kind === "expired" ? "Renew it." : ofServer[fault.kind].remedy,
    };
  }

  // Go sends this alert for a certificate that is not yet valid, too: `processCertsFromClient` in crypto/tls.
  if (fault === undefined && alert?.endsWith("_CERTIFICATE_EXPIRED") === true) {
    return {
      kind: "client-certificate-refused",
      message: `the member rejected ${given}: by the member's clock, it or its CA has expired or is not yet valid`,
      remedy: "Check the clocks of the member and of the machine that issued the certificate, then renew it.",
    };
  }

  const isOfServersCa = tls.ca !== undefined && isSignedByAny(chain, trustOf(tls).authorities);
  if (alert?.endsWith("_UNKNOWN_CA") === true || (!isOfServersCa && fault === undefined)) {
    return {
      kind: "client-certificate-unknown-ca",
      message: `${given} is signed by a CA that the member does not trust: "${issuerOf(certificate)}"`,
      remedy,
    };
  }

  const reason = fault === undefined ? (alert ?? "no reason given") : `it ${fault.message}`;
  return {
    kind: "client-certificate-refused",
    message: `the member rejected ${given}: ${reason}`,
    remedy:
      "Check the member's log, its --client-cert-allowed-hostname, and the key usages of the certificate.",
  };
}
