/** Writes certificates and keys: each file appears complete or not at all, with the right mode for any umask. */
import { randomBytes } from "node:crypto";
import {
  chmodSync,
  constants,
  existsSync,
  mkdirSync,
  readdirSync,
  renameSync,
  rmSync,
  statSync,
} from "node:fs";
import { access } from "node:fs/promises";
import { dirname, join } from "node:path";
import type { KeyPairFiles } from "../cluster/pki-layout";
import { ExternalError, tryOrUndefined } from "../common/errors";
import { tryLock } from "../common/lock-file";
import { explainSystemError } from "../common/messages";
import { pollUntil } from "../common/poll";
import { ignoreInGit } from "../common/private-folder";
import { replaceFile, STAGED } from "../common/replace-file";
import type { PemPair } from "./make-certificate";
import type { Pki } from "./plan";

const KEY_MODE = 0o600;
const CERTIFICATE_MODE = 0o644;
const FOLDER_MODE = 0o700;

/** Random bytes in a password. As hexadecimal digits, they stay below bcrypt's limit of 72 characters. */
const PASSWORD_BYTES = 24;

/** How long to wait for the lock on the cluster's folder in `pki/`. A command holds it for about a second. */
const LOCK_WAIT = { timeoutMs: 30_000, intervalMs: 50 };

/**
 * Runs `work` while holding the lock on the cluster's folder in `pki/`, which is created if needed. A read-only folder
 * is not locked.
 *
 * @throws {ExternalError} if another run does not release the lock in time
 */
export async function withPkiFolder<T>(
  pki: Pki,
  signal: AbortSignal | undefined,
  work: () => Promise<T>,
): Promise<T> {
  const folder = join(pki.projectDir, pki.layout.folder);
  explainErrors(() => {
    makeFolder(folder);
    ignoreInGit(dirname(folder));
  });
  // A read-only folder, e.g. a mounted secret, is enough while all certificates are valid.
  if (await access(folder, constants.W_OK).catch(() => true)) return work();

  const lockFile = join(folder, ".lock");
  const takeLock = (): boolean => explainErrors(() => tryLock(lockFile)) === undefined;
  if (!(await pollUntil(takeLock, { ...LOCK_WAIT, signal }))) {
    throw new ExternalError(`${pki.layout.folder} is being changed by another run`, {
      remedy: "wait until that run has finished, then run the same command again",
    });
  }

  try {
    const targetFile = join(pki.projectDir, pki.layout.targetFile);
    if (pki.target !== "local" && !existsSync(targetFile)) {
      explainErrors(() => replaceFile(targetFile, `${pki.target}\n`, CERTIFICATE_MODE));
    }
    return await work();
  } finally {
    rmSync(lockFile, { force: true });
  }
}

/** Records the deployment on AWS that the folder belongs to, so that plans can refuse a second one. */
export function recordDeployment({ deployment, layout, projectDir }: Pki): void {
  if (deployment === undefined) return;
  explainErrors(() =>
    replaceFile(join(projectDir, layout.deploymentFile), `${deployment}\n`, CERTIFICATE_MODE),
  );
}

/** Writes a new CA's certificate and private key to `files`. */
export function writeAuthority(files: KeyPairFiles, pem: PemPair): void {
  // The temporary name lets `finishAuthority` recover the certificate if the process is killed after writing the key.
  explainErrors(() => replaceFile(`${files.certFile}.new`, pem.certificate, CERTIFICATE_MODE));
  replacePem(files.keyFile, pem.key);
  finishAuthority(files);
}

/** Finishes saving a new CA: renames `<certFile>.new` to `certFile`, if the key exists and `certFile` does not. */
export function finishAuthority({ certFile, keyFile }: KeyPairFiles): void {
  if (existsSync(`${certFile}.new`) && existsSync(keyFile) && !existsSync(certFile)) {
    explainErrors(() => renameSync(`${certFile}.new`, certFile));
  }
}

/**
 * Replaces the files of a certificate and its key. The key is written first, so that an interruption leaves a
 * mismatched pair, which the next run detects and reissues.
 */
export function replaceLeaf(files: KeyPairFiles, pem: PemPair): void {
  explainErrors(() => makeFolder(dirname(files.keyFile)));
  replacePem(files.keyFile, pem.key);
  replacePem(files.certFile, pem.certificate);
}

/** Writes a random password, unless the file exists: an application may already use that password. */
export function createPassword(path: string): void {
  if (existsSync(path)) return;
  explainErrors(() => {
    makeFolder(dirname(path));
    replaceFile(path, `${randomBytes(PASSWORD_BYTES).toString("hex")}\n`, KEY_MODE);
  });
}

/** Atomically writes a PEM file, with mode 0644 for certificates (`.crt`) and 0600 for keys. */
export function replacePem(path: string, content: string | Buffer): void {
  explainErrors(() => replaceFile(path, content, path.endsWith(".crt") ? CERTIFICATE_MODE : KEY_MODE));
}

export function isOpenToOthers(keyFile: string): boolean {
  const mode = statSync(keyFile, { throwIfNoEntry: false })?.mode ?? 0;
  return (mode & 0o077) !== 0;
}

/** Sets a key file's mode to 0600 if its group or others have access. Returns whether it has changed the mode. */
export function restrictToOwner(keyFile: string): boolean {
  return explainErrors(() => {
    if (!isOpenToOthers(keyFile)) return false;
    chmodSync(keyFile, KEY_MODE);
    // Some file systems ignore chmod, such as Windows drives in WSL.
    return !isOpenToOthers(keyFile);
  });
}

/** Removes temporary files of interrupted runs. */
export function removeAbandoned(folder: string): void {
  for (const name of namesIn(folder)) if (STAGED.test(name)) explainErrors(() => rmSync(join(folder, name)));
}

/**
 * Creates a private folder and its parents. Avoids `recursive: true`, which reports ENOENT on a read-only file system:
 * https://github.com/nodejs/node/issues/47098
 */
function makeFolder(folder: string): void {
  if (statSync(folder, { throwIfNoEntry: false })?.isDirectory() === true) return;
  const parent = dirname(folder);
  if (parent !== folder) makeFolder(parent);
  try {
    mkdirSync(folder, { mode: FOLDER_MODE });
  } catch (error) {
    // Another run may have created it.
    if (statSync(folder, { throwIfNoEntry: false })?.isDirectory() !== true) throw error;
  }
}

/** Returns the sorted file names in a folder, or an empty list if it cannot be read. */
export function namesIn(folder: string): string[] {
  return tryOrUndefined(() => readdirSync(folder).toSorted()) ?? [];
}

/** Runs `work`, and rethrows errors of the operating system with a message for the user. */
function explainErrors<T>(work: () => T): T {
  try {
    return work();
  } catch (error) {
    throw explainSystemError("cannot save the certificates", error);
  }
}
