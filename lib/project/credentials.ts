/** The certificates and the user for connections to members. */
import type { X509Certificate } from "node:crypto";
import { existsSync } from "node:fs";
import { parse } from "node:path";
import { entryAdvice } from "../access/client-advice";
import { ROOT } from "../access/users";
import type { TlsOptions, UserCredentials } from "../client";
import type { TlsFiles } from "../cluster/cluster";
import type { Clients } from "../cluster/definition-clients";
import type { ClusterOutputs } from "../cluster/outputs";
import { OPERATOR, PKI_ROOT, pkiLayout } from "../cluster/pki-layout";
import { quotedCommand } from "../common/advice";
import { ExternalError, UsageError } from "../common/errors";
import { printWarning } from "../common/print";
import { inputName, readInputText } from "../common/read-input";
import { formatDay } from "../common/time";
import { pkiAdvice, UPDATE_PKI } from "../pki/advice";
import { expiresAt, expiresSoon, timeUntil } from "../x509/facts";
import {
  certificateProblems,
  isPemFile,
  readPemFile,
  summarize,
  tlsProblems,
  type FileProblem,
  type PemFile,
  type PemFiles,
} from "../x509/files";
import { certificatesIn, privateKeyIn } from "../x509/pem";

/** An unparsed etcd user, as given in `--user` or an environment variable. */
export interface GivenUser {
  /** The etcd user as `name` or `name:password`, like etcdctl's `--user`. */
  readonly text: string;
  /** Name of the command line option or environment variable that gave the user, for error messages. */
  readonly origin: string;
  /** Path of the user's password, which overrides ETCDCTL_PASSWORD. @default - none */
  readonly passwordFile?: string | undefined;
}

/**
 * Parses `name` or `name:password` into credentials.
 *
 * @param password value of ETCDCTL_PASSWORD, used if `text` has no password
 * @throws {UsageError} if the name or the password is missing
 */
export function parseUser(user: GivenUser, password: string | undefined): UserCredentials {
  const { text, origin, passwordFile } = user;
  if (passwordFile !== undefined) return { name: text, password: readPassword(passwordFile, "the password") };

  const [, name = "", ownPassword] = /^([^:]*)(?::(.*))?$/s.exec(text)!;
  if (name === "") {
    throw new UsageError(`${origin} has no user name`, { remedy: "use NAME or NAME:PASSWORD" });
  }
  const chosen = ownPassword ?? password;
  if (chosen === undefined || chosen === "") {
    throw new UsageError(`no password for the user ${name} (from ${origin})`, {
      remedy: "set ETCDCTL_PASSWORD, or use --user NAME:PASSWORD, which other users of this machine can see",
    });
  }
  return { name, password: chosen };
}

/**
 * Parses the value of `--user`, with ETCDCTL_PASSWORD as the default password.
 *
 * @throws {UsageError} if the name or the password is missing
 */
export function userOption(text: string | undefined): UserCredentials | undefined {
  return text === undefined
    ? undefined
    : parseUser({ text, origin: "--user" }, process.env["ETCDCTL_PASSWORD"]);
}

const TITLES = {
  cacert: "CA certificate",
  cert: "client certificate",
  key: "private key",
} as const;
type FileKind = keyof typeof TITLES;
const FILE_KINDS = Object.keys(TITLES) as FileKind[];

/** Paths of the CA certificate, client certificate and private key, as in `--cacert`, `--cert` and `--key`. */
type TlsFileOptions = { readonly [K in FileKind]?: string | undefined };

interface TlsFileSource {
  readonly files: TlsFileOptions;
  /**
   * Returns the name of the option or environment variable that gave a TLS file's path, for error messages.
   *
   * @default - none: the paths come from the cluster's configuration
   */
  readonly originOf?: (kind: FileKind) => string;
}

/** Error thrown if a certificate or key for connecting to the cluster is missing or unreadable on this machine. */
export class MissingCredentials extends ExternalError {}

interface NamedFile {
  readonly kind: FileKind;
  readonly path: string;
  readonly origin: string | undefined;
}

/**
 * Reads the CA certificate, client certificate and key for connecting to etcd. Warns if a certificate expires soon.
 *
 * @param fallback the paths to use where `options` has none, from environment variables or the cluster's configuration
 * @throws {UsageError} if a file is missing or invalid, and the user gave any of the paths
 * @throws {MissingCredentials} if the cluster's configured files are missing or unreadable
 * @throws {ExternalError} if the cluster's configured files are invalid
 */
export function readTlsFiles(options: TlsFileOptions, fallback: TlsFileSource): TlsOptions | undefined {
  const named = selectTlsFiles(options, fallback);
  if (named.length === 0) return undefined;

  const [ca, cert, key] = FILE_KINDS.map((kind) => {
    const file = named.find((candidate) => candidate.kind === kind);
    return file && readPemFile(file.path, file.origin ?? `the ${TITLES[kind]}`);
  });
  const problems = [...pairProblems(named, cert), ...tlsProblems({ ca, cert, key })];
  if (problems.length > 0) {
    const { message, remedy } = summarize(problems.map((problem) => withPkiRemedy(problem, named)));
    if (named.some(({ origin }) => origin !== undefined)) throw new UsageError(message, { remedy });
    const isMissing = problems.every(({ kind }) => kind === "missing" || kind === "unreadable");
    throw isMissing ? new MissingCredentials(message, { remedy }) : new ExternalError(message, { remedy });
  }

  if (isPemFile(ca)) warnAboutExpiry(ca.path, certificatesIn(ca.content), fallback);
  if (isPemFile(cert)) warnAboutClientCertificate(cert, fallback);
  return {
    ...(isPemFile(ca) && { ca: ca.content, caFile: ca.path }),
    ...(isPemFile(cert) && { cert: cert.content, certFile: cert.path }),
    ...(isPemFile(key) && { key: key.content, keyFile: key.path }),
  };
}

/** Options that select a client certificate. */
export interface ClientCertificateOptions extends TlsFileOptions {
  /** Name of a client whose certificate is in `pki/`. @default operator */
  readonly client?: string | undefined;
  /** Value of `--stack`. It is only used to repeat that option in the commands that error messages suggest. */
  readonly stack?: string | undefined;
  /** The `clients` of the definition, for the advice if a certificate is missing. @default - it has none */
  readonly clients?: Clients | undefined;
}

/**
 * Returns the paths of the CA, certificate and key with which the CLI connects; undefined without TLS. They are the
 * administrator's files, unless `--client NAME` selects an application's.
 *
 * @throws {UsageError} if `--client` names an application, but cdktf-etcd does not manage the cluster's certificates
 * @throws {ExternalError} if `--client` is given, and one of its files is missing
 */
export function clientFiles(
  { client, stack, clients, ...options }: ClientCertificateOptions,
  { name: clusterName, target, tls: operator }: ClusterOutputs,
): TlsFiles | undefined {
  if (client === undefined) return operator;
  if (operator === undefined) {
    throw new UsageError(`--client ${client}: cluster ${clusterName} does not use TLS`);
  }
  if ([options.cacert, options.cert, options.key].some((file) => file !== undefined)) {
    throw new UsageError("--client cannot be combined with --cacert, --cert and --key");
  }

  const layout = pkiLayout({ name: clusterName, target });
  if (operator.caFile !== layout.clientCa.certFile) {
    if (client === OPERATOR) return operator;
    throw new UsageError(
      `--client ${client}: the certificates of cluster ${clusterName} are not managed by cdktf-etcd`,
      { remedy: "use --cert and --key instead" },
    );
  }

  const { certFile, keyFile } = layout.client(client);
  const missing = [operator.caFile, certFile, keyFile].filter((file) => !existsSync(file));
  if (missing.length === 0) return { caFile: operator.caFile, certFile, keyFile };

  let advice = pkiAdvice({ stackOption: stack }).issueClient(client);
  if (clients !== undefined && client !== OPERATOR && client !== ROOT) {
    if (!Object.hasOwn(clients, client)) advice = entryAdvice([], { name: client });
    // `up` does not replace a certificate whose key is on a different machine.
    else if (missing.includes(certFile)) advice = `run ${quotedCommand("up")}`;
  }
  throw new ExternalError(`${missing.join(", ")} not found`, {
    remedy: `${UPDATE_PKI}\nto create it, ${advice} on the machine with the CA keys`,
  });
}

function selectTlsFiles(options: TlsFileOptions, fallback: TlsFileSource): NamedFile[] {
  const ofOptions: TlsFileSource = { files: options, originOf: (kind) => `--${kind}` };
  // A certificate from an option does not match the key of the fallback.
  const hasPair = options.cert !== undefined || options.key !== undefined;
  return FILE_KINDS.flatMap((kind): NamedFile[] => {
    const sources = hasPair && kind !== "cacert" ? [ofOptions] : [ofOptions, fallback];
    const source = sources.find(({ files }) => files[kind] !== undefined);
    const path = source?.files[kind];
    if (path === undefined) return [];
    return [{ kind, path, origin: source?.originOf?.(kind) }];
  });
}

function pairProblems(named: readonly NamedFile[], cert: PemFiles["cert"]): FileProblem[] {
  const [given, other] = named.filter(({ kind }) => kind !== "cacert");
  if (given === undefined || other !== undefined) return [];

  const isVariable = given.origin?.startsWith("ETCDCTL_") === true;
  const [certOption, keyOption] = isVariable ? ["ETCDCTL_CERT", "ETCDCTL_KEY"] : ["--cert", "--key"];
  const isCombined = isPemFile(cert) && privateKeyIn(cert.content) !== undefined;
  const missingOption = given.kind === "cert" ? keyOption : certOption;
  const remedy = isCombined
    ? `${cert.path} also contains the key: set ${keyOption} to the same file`
    : `add ${missingOption}`;
  return [{ kind: "missing", message: `${certOption} and ${keyOption} must be used together`, remedy }];
}

function withPkiRemedy(problem: FileProblem, named: readonly NamedFile[]) {
  const file = named.find(({ kind, path }) =>
    problem.kind === "missing" ? path === problem.path : problem.kind === "wrong-key" && kind === "key",
  );
  if (file === undefined || file.origin !== undefined || !file.path.startsWith(`${PKI_ROOT}/`)) {
    return problem;
  }
  const remedy =
    file.kind === "cacert"
      ? `copy the cluster's folder in ${PKI_ROOT}/ from the machine that deployed it, or use other files with --cacert, --cert and --key`
      : `run ${quotedCommand(`pki issue --client ${parse(file.path).name}`)} on the machine with the CA keys, or use other files with --cert and --key`;
  return { ...problem, remedy: `${UPDATE_PKI}\nor ${remedy}` };
}

/**
 * Prints a warning if a client certificate expires soon or is unusable, e.g. because it lacks the `clientAuth` usage.
 * Does not throw, because the members may not require a client certificate.
 */
function warnAboutClientCertificate(cert: PemFile, source: TlsFileSource): void {
  const isManaged = cert.path.startsWith(`${PKI_ROOT}/`);
  const problems = isManaged ? [] : certificateProblems(cert, { usages: ["clientAuth"] }, new Date());
  problems.forEach(printWarning);
  if (problems.length === 0) warnAboutExpiry(cert.path, certificatesIn(cert.content).slice(0, 1), source);
}

/** Prints a warning if all the given certificates of a PEM file have expired or expire soon. */
function warnAboutExpiry(
  path: string,
  certificates: readonly X509Certificate[],
  { originOf }: TlsFileSource,
): void {
  const now = new Date();
  const end = new Date(Math.max(...certificates.map((certificate) => expiresAt(certificate).getTime())));
  // One valid certificate is enough, because CA bundles often contain expired CAs that are not needed.
  if (!certificates.every((certificate) => expiresSoon(certificate, now))) return;

  const expires = end < now ? "has expired" : `expires in ${timeUntil(end, now)}`;
  const advice =
    originOf === undefined && path.startsWith(`${PKI_ROOT}/`) ? `; see ${quotedCommand("pki list")}` : "";
  printWarning({ message: `${path} ${expires}, on ${formatDay(end)}${advice}` });
}

/**
 * Reads a password from the first line of a file. A file is used because every user of the machine can see command
 * line arguments.
 *
 * @param origin how errors name the source of the path
 */
export function readPassword(file: string, origin = "--password-file"): string {
  const [password = ""] = readInputText(file, `${origin} ${file}`).split(/[\r\n]/, 1);
  if (password !== "") return password;
  throw new UsageError(`${origin}: the first line of ${inputName(file)} is empty`);
}
