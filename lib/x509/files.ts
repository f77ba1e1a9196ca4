/** Files with certificates and private keys, and why they cannot be used. */
import type { X509Certificate } from "node:crypto";
import { isIP } from "node:net";
import { basename, resolve } from "node:path";
import { ExternalError, type Diagnostic } from "../common/errors";
import { quote, quoteForShell, reasonOf } from "../common/messages";
import { readInputBytes } from "../common/read-input";
import { namesOf, subjectOf } from "./facts";
import { faultsOf, type Fault, type Requirements } from "./faults";
import { certificatesIn, firstBadBlock, firstNonCertificate, privateKeyIn } from "./pem";

export interface PemFile {
  /** How messages name the file, for example `--key client.key`. */
  readonly title: string;
  /** The file's path as the user gave it, for use in the shell commands that error messages suggest. */
  readonly path: string;
  readonly content: Buffer;
}

export interface FileProblem extends Diagnostic {
  readonly kind: "missing" | "unreadable" | "encrypted" | "unusable" | "wrong-key" | Fault["kind"];
  /** The file's path. Set only if the problem is that the file does not exist. */
  readonly path?: string;
  /**
   * The error message split into the file (`title`, e.g. `--key client.key`) and what is wrong with it (`fault`, e.g.
   * `does not exist`). Absent if the message cannot be split like this.
   */
  readonly about?: { readonly title: string; readonly fault: string };
}

/**
 * Creates the description of a problem with a certificate or key file. Its message is `title` followed by `fault`.
 *
 * @param title names the file, for example `--key client.key`
 * @param fault for example `does not exist`
 */
export function problemOf(kind: FileProblem["kind"], title: string, fault: string, remedy = ""): FileProblem {
  return { kind, message: `${title} ${fault}`, about: { title, fault }, remedy };
}

/** Combines several problems into one multi-line error. Consecutive problems with the same remedy show it once. */
export function summarize(problems: readonly Diagnostic[]): Diagnostic {
  const lines = problems.flatMap(({ message, remedy }, index) =>
    remedy === problems[index + 1]?.remedy ? [message] : [message, `  ${remedy.replaceAll("\n", "\n  ")}`],
  );
  return { message: lines.slice(0, -1).join("\n"), remedy: problems.at(-1)?.remedy ?? "" };
}

/**
 * Reads a file without parsing it, or returns why it cannot be read.
 *
 * @param path relative to `folder`
 * @param origin the option or setting that the path comes from, for example `--key`
 */
export function readPemFile(path: string, origin?: string, folder = ""): PemFile | FileProblem {
  const title = origin === undefined ? path : `${origin} ${path}`;
  try {
    return { title, path, content: readInputBytes(resolve(folder, path)) };
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    const remedy = readingRemedy(path, code);
    return code === "ENOENT"
      ? { ...problemOf("missing", title, "does not exist", remedy), path }
      : { kind: "unreadable", message: `cannot read ${title}: ${reasonOf(error)}`, remedy };
  }
}

/**
 * Returns the content of a PEM file.
 *
 * @throws {ExternalError} if it cannot be read, or has a block that etcd cannot read
 */
export function readPem(path: string): Buffer {
  const file = readPemFile(path);
  if (!isPemFile(file)) throw new ExternalError(file.message, file);
  const [problem] = badBlockProblems(file);
  if (problem !== undefined) throw new ExternalError(problem.message, problem);
  return file.content;
}

export const isPemFile = (file: PemFile | FileProblem | undefined): file is PemFile =>
  file !== undefined && "content" in file;

function readingRemedy(path: string, code: string | undefined): string {
  if (code === "EACCES") {
    return `copy it for this user, and use the copy: sudo install -m 600 -o "$(id -un)" ${quoteForShell(path)} ${quoteForShell(newFile(basename(path)))}`;
  }
  return path.startsWith("~")
    ? `the shell did not replace ~: use "$HOME${path.slice(1)}"`
    : "correct the path";
}

/** Returns the file name to suggest for a file's replacement: `client.pem` becomes `client-new.pem`. */
function newFile(path: string, extension = /\.\w+$/.exec(path)?.[0] ?? ""): string {
  return `${path.replace(/\.\w+$/, "")}-new${extension}`;
}

/** The CA, certificate and key files for a TLS connection. Each holds the file, or why it could not be read. */
export interface PemFiles {
  readonly ca?: PemFile | FileProblem | undefined;
  readonly cert?: PemFile | FileProblem | undefined;
  readonly key?: PemFile | FileProblem | undefined;
  readonly peerCa?: PemFile | FileProblem | undefined;
}

/**
 * Validates CA, certificate and key files without connecting. Reports files that are unreadable, encrypted or not PEM,
 * and a key that does not match the certificate.
 */
export function tlsProblems({ ca, cert, key, peerCa }: PemFiles): FileProblem[] {
  const authorities = [ca, peerCa].flatMap((file) => fileProblems(file, "certificate"));
  const pair = [...fileProblems(cert, "certificate"), ...fileProblems(key, "private key")];
  if (!isPemFile(cert) || !isPemFile(key)) return [...authorities, ...pair];
  // A file with both needs only one explanation.
  if (pair.length > 0) return [...authorities, ...(cert.path === key.path ? pair.slice(0, 1) : pair)];
  return [...authorities, ...matchProblems(cert, key)];
}

function fileProblems(
  file: PemFile | FileProblem | undefined,
  expected: "certificate" | "private key",
): FileProblem[] {
  if (file === undefined) return [];
  if (!isPemFile(file)) return [file];
  const { title, path, content } = file;
  const badBlocks = badBlockProblems(file);
  if (badBlocks.length > 0) return badBlocks;

  const isUsable =
    expected === "certificate" ? certificatesIn(content).length > 0 : privateKeyIn(content) !== undefined;
  if (isUsable) return [];
  if (expected === "private key" && content.includes("ENCRYPTED")) {
    const [from, to] = [path, newFile(path, ".key")].map(quoteForShell);
    const fault = "is encrypted with a passphrase, which etcd does not support";
    const remedy = `remove the passphrase, and use the new file: openssl pkey -in ${from} -out ${to}`;
    return [problemOf("encrypted", title, fault, remedy)];
  }
  const remedy = 'see "File formats" in docs/certificates.md';
  return [problemOf("unusable", title, `is not a PEM ${expected}`, remedy)];
}

/**
 * Reports the first block that etcd cannot read. It skips most of them without an error, such as a new CA that was
 * appended to a file, and does not start with a damaged CA.
 */
function badBlockProblems({ title, path, content }: PemFile): FileProblem[] {
  const block = firstBadBlock(content);
  if (block === undefined) return [];

  const keepAscii = `remove all characters that are not ASCII: perl -pi -e 's/[^\\n -~]//g' ${quoteForShell(path)}`;
  const [reason, remedy] = {
    "utf-16": ["it is in UTF-16", keepAscii],
    "byte-order-mark": ["a byte order mark is before it", keepAscii],
    prefix: [
      "-----BEGIN does not start its line",
      "delete the block if it is retired, or else copy it again",
    ],
    markers: ["-----BEGIN and a matching -----END do not each have a line of their own", "copy it again"],
    content: ["its content is damaged", "copy it again"],
  }[block.cause];
  const fault = `has a block in line ${block.line} that etcd cannot read: ${reason}`;
  return [problemOf("unusable", title, fault, remedy)];
}

/**
 * Reports why a member cannot use a CA file. etcd parses every block as a certificate, and does not start if that
 * fails: `NewCertPool` in https://github.com/etcd-io/etcd/blob/v3.7.5/client/pkg/tlsutil/tlsutil.go
 */
export function memberCaProblems(file: PemFile | FileProblem | undefined): FileProblem[] {
  const problems = fileProblems(file, "certificate");
  if (problems.length > 0 || !isPemFile(file)) return problems;

  const block = firstNonCertificate(file.content);
  if (block === undefined) return [];
  const what =
    block.flaw === undefined ? `the block ${quote(block.label)}` : `a certificate with ${block.flaw}`;
  const fault = `has ${what} in line ${block.line}, with which etcd does not start`;
  return [problemOf("unusable", file.title, fault, "move that block to a different file")];
}

/**
 * Returns a problem if the private key does not match the first certificate in `cert`. Only the first counts, because
 * etcd expects the leaf certificate before any CA certificates.
 */
function matchProblems(cert: PemFile, key: PemFile): FileProblem[] {
  const [first, ...others] = certificatesIn(cert.content);
  const privateKey = privateKeyIn(key.content);
  if (first === undefined || privateKey === undefined || first.checkPrivateKey(privateKey)) return [];
  if (others.some((other) => other.checkPrivateKey(privateKey))) {
    const fault = `begins with the certificate of "${subjectOf(first)}", which does not belong to the key`;
    const remedy = "move the certificate of the key to the beginning of the file";
    return [problemOf("wrong-key", cert.title, fault, remedy)];
  }
  const [certPath, keyPath] = [cert.path, key.path].map(quoteForShell);
  const remedy = `use the key of the certificate. Both commands must print the same: openssl x509 -noout -pubkey -in ${certPath}; openssl pkey -pubout -in ${keyPath}`;
  return [problemOf("wrong-key", key.title, `does not belong to ${cert.title}`, remedy)];
}

/** Returns the reasons why a TLS client or server would reject the certificate in this file, each with a remedy. */
export function certificateProblems(
  { title, path, content }: PemFile,
  requirements: Requirements,
  now: Date,
  chain = certificatesIn(content),
): FileProblem[] {
  const remedies: { readonly [K in Fault["kind"]]?: string } = {
    "unknown-ca": `use files that belong together; if an intermediate CA has signed it, append the certificate of that CA to ${path}`,
    "outdated-ca":
      "replace the certificate of this CA with a new one with the same key, here and in the files of the members",
    "not-yet-valid": "check the clocks of this machine and of the machine that issued the certificate",
  };
  return faultsOf(chain, requirements, now).map(({ kind, message }) => {
    const remedy =
      remedies[kind] ??
      `create a request, and have your CA sign it: ${requestCommand(chain[0]!, path, requirements)}`;
    return problemOf(kind, title, message, remedy);
  });
}

/**
 * Returns an `openssl req` command that creates a new key and a signing request to replace the certificate. Keeps the
 * subject, because etcd takes the user name from a client certificate's common name.
 */
function requestCommand(
  certificate: X509Certificate,
  path: string,
  { hosts = [], usages = [] }: Requirements,
): string {
  const subject = certificate.subject.replaceAll("/", "\\/").replace(/^/gm, "/").replaceAll("\n", "");
  const names = [...new Set([...hosts, ...namesOf(certificate)])]
    .map((name) => (isIP(name) === 0 ? `DNS:${name}` : `IP:${name}`))
    .join(",");

  const words = ["openssl", "req", "-new", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes"];
  words.push("-keyout", newFile(path, ".key"), "-out", newFile(path, ".csr"), "-subj", subject);
  if (names !== "") words.push("-addext", `subjectAltName=${names}`);
  words.push("-addext", `extendedKeyUsage=${usages.join(",")}`);
  return words.map(quoteForShell).join(" ");
}
