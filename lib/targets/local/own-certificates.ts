/** Checks the certificates that the definition names, before the members start with them. */
import { isIP } from "node:net";
import { namesOf } from "../../certificates/facts";
import type { Requirements, Usage } from "../../certificates/faults";
import {
  certificateProblems,
  isPemFile,
  readPemFile,
  summarize,
  tlsProblems,
  type FileProblem,
  type PemFile,
} from "../../certificates/files";
import { certificatesIn } from "../../certificates/pem";
import { tlsFilesOf, type LocalCluster, type TlsFiles } from "../../cluster/cluster";
import { ExternalError } from "../../common/errors";

/**
 * Does nothing if `cdktf-etcd pki` manages the certificates.
 *
 * @throws ExternalError if the members, or `verify` and `status`, cannot use the files in `tls`
 */
export function checkOwnCertificates({ tls, members, etcd }: LocalCluster): void {
  if (tls === undefined || tls.pkiFolder !== undefined) return;
  const { enableGrpcGateway = true, cipherSuites } = etcd.settings;
  const problems = members.flatMap(({ name, address }) => {
    const [client, peer] = [tlsFilesOf(tls.client, name), tlsFilesOf(tls.peer, name)];
    const hosts = [address];
    const usages: Usage[] = enableGrpcGateway ? ["serverAuth", "clientAuth"] : ["serverAuth"];
    const ofServer = problemsOf("client", client, tls.operator, { hosts, usages });
    const ofGateway = enableGrpcGateway ? problemsOf("client", client, client, { usages }) : [];
    return [
      ...ofServer.map((problem) =>
        problem.message.endsWith(" clientAuth") ? explainGateway(problem) : problem,
      ),
      ...ofGateway
        .filter(({ message }) => !ofServer.some((problem) => problem.message === message))
        .map(explainGateway),
      // A single member does not connect to itself.
      ...problemsOf("peer", peer, peer, {
        hosts,
        usages: members.length > 1 ? ["serverAuth", "clientAuth"] : ["serverAuth"],
      }),
      ...cipherSuiteProblems("client", client, cipherSuites),
      ...cipherSuiteProblems("peer", peer, cipherSuites),
      ...problemsOf("operator", tls.operator, client, { usages: ["clientAuth"] }),
    ];
  });
  if (problems.length === 0) return;
  // Members can share files.
  const unique = [...new Map(problems.map((problem) => [problem.message, problem])).values()];
  const { message, remedy } = summarize(unique);
  throw new ExternalError(`the certificates in the definition cannot be used:\n${message}`, { remedy });
}

/** etcd's HTTP gateway connects to the member with the server certificate: `grpcGatewayDial` in server/embed/etcd.go */
function explainGateway(problem: FileProblem): FileProblem {
  const alternative =
    "or, if no client needs etcd's HTTP gateway, which uses it as a client certificate, set etcd.settings.enableGrpcGateway: false";
  return { ...problem, remedy: `${problem.remedy}\n${alternative}` };
}

/** Without a cipher suite for the type of its key, a member cannot be reached with TLS 1.2. */
function cipherSuiteProblems(
  name: "client" | "peer",
  { certFile }: TlsFiles,
  cipherSuites: LocalCluster["etcd"]["settings"]["cipherSuites"],
): FileProblem[] {
  const file = readPemFile(certFile, `tls.${name}.certFile`);
  const [own] = isPemFile(file) ? certificatesIn(file.content) : [];
  if (own === undefined || !isPemFile(file) || cipherSuites === undefined) return [];
  const type = own.publicKey.asymmetricKeyType === "rsa" ? "RSA" : "ECDSA";
  if (cipherSuites.some((suite) => suite.startsWith(`TLS_ECDHE_${type}_`) && !suite.includes("_CBC_")))
    return [];
  return [
    {
      kind: "unsuitable",
      message: `${file.title} has a key of type ${type}, which none of etcd.settings.cipherSuites supports`,
      remedy: `add TLS_ECDHE_${type}_WITH_AES_128_GCM_SHA256 to etcd.settings.cipherSuites`,
    },
  ];
}

/** @param other the files of the other side of the connection, whose CA must have signed the certificate */
function problemsOf(
  name: "client" | "peer" | "operator",
  { caFile, certFile, keyFile }: TlsFiles,
  other: TlsFiles,
  requirements: Requirements,
): FileProblem[] {
  const [ca, cert, key] = [
    readPemFile(caFile, `tls.${name}.caFile`),
    readPemFile(certFile, `tls.${name}.certFile`),
    readPemFile(keyFile, `tls.${name}.keyFile`),
  ];
  const problems = [
    ...tlsProblems({ ca, cert, key }),
    ...(name === "operator" || !isPemFile(ca) ? [] : otherBlocks(ca)),
  ];
  if (problems.length > 0 || !isPemFile(cert)) return problems;
  const trusted = readPemFile(other.caFile);
  const authorities = isPemFile(trusted) ? certificatesIn(trusted.content) : [];
  // Problems of the other file are reported for itself.
  const trust = authorities.length === 0 ? undefined : { authorities, title: `the CA in ${other.caFile}` };
  const { hosts = [], usages = [] } = requirements;
  const isPeer = name === "peer" && usages.includes("clientAuth");
  const allHosts = new Set([...hosts, ...(isPeer ? sourcesOf(cert) : [])]);
  return certificateProblems(cert, { hosts: [...allHosts], usages, trust }, new Date());
}

/** etcd does not start if the file contains anything but certificates: `NewCertPool` in client/pkg/tlsutil. */
function otherBlocks({ title, path, content }: PemFile): FileProblem[] {
  const other = /^-----BEGIN (?!CERTIFICATE-)([A-Z0-9 ]+)-----/m.exec(content.toString("latin1"))?.[1];
  if (other === undefined) return [];
  return [
    {
      kind: "unusable",
      message: `${title} must only contain certificates, but also contains: ${other}`,
      remedy: `use a copy of ${path} that only has the certificates`,
    },
  ];
}

/**
 * Peers check the address from which a member connects: 127.0.0.1 on Linux, even if it listens on 127.0.0.2. With a DNS
 * name in the certificate, it is sufficient that the name resolves to the address: `checkCertSAN` in
 * client/pkg/transport/listener_tls.go.
 */
function sourcesOf({ content }: PemFile): string[] {
  const [certificate] = certificatesIn(content);
  const names = certificate === undefined ? [] : namesOf(certificate);
  return process.platform === "linux" && names.every((name) => isIP(name) !== 0) ? ["127.0.0.1"] : [];
}
