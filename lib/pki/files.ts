/** Writes certificates and keys: each file appears complete or not at all, with the right mode for any umask. */
import { createPrivateKey, X509Certificate } from "node:crypto";
import {
  chmodSync,
  existsSync,
  linkSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
} from "node:fs";
import { basename, dirname, join } from "node:path";
import type { KeyPairFiles } from "../cluster/pki-layout";
import { explainSystemError } from "../common/messages";
import { replaceFile, STAGED, stageFile } from "../common/replace-file";
import type { PemPair } from "./make-certificate";

const KEY_MODE = 0o600;
const CERTIFICATE_MODE = 0o644;
const FOLDER_MODE = 0o700;

/** Temporary files that are older were left by an interrupted run. */
const ABANDONED_MS = 60_000;

/** Creates the folder, with a `.gitignore` for all files in it. */
export function makePkiFolder(folder: string): void {
  explained(() => {
    makeFolder(folder);
    const ignore = join(dirname(folder), ".gitignore");
    if (!existsSync(ignore)) publish(ignore, "*\n", CERTIFICATE_MODE);
  });
}

/**
 * Writes the certificate and key of a new CA. Existing files are never replaced, even if two runs do this at the same
 * time.
 *
 * @returns false if there is a CA already
 */
export function publishAuthority(files: KeyPairFiles, pem: PemPair): boolean {
  return explained(() => {
    // The certificate is written before the key, so that finishAuthority can complete an interrupted run.
    const certificate = stageFile(files.certFile, pem.certificate, CERTIFICATE_MODE);
    try {
      if (!publish(files.keyFile, pem.key, KEY_MODE)) return false;
      try {
        link(certificate, files.certFile);
      } catch (error) {
        rmSync(files.keyFile, { force: true });
        throw error;
      }
      return true;
    } finally {
      rmSync(certificate, { force: true });
    }
  });
}

/** Publishes the certificate of a CA if a run was interrupted after it had published the key. */
export function finishAuthority({ certFile, keyFile }: KeyPairFiles): void {
  if (existsSync(certFile) || !existsSync(keyFile)) return;
  for (const staged of stagedIn(dirname(certFile))) {
    if (!basename(staged).startsWith(`.${basename(certFile)}.`)) continue;
    try {
      const key = createPrivateKey(readFileSync(keyFile));
      if (new X509Certificate(readFileSync(staged)).checkPrivateKey(key)) link(staged, certFile);
    } catch {
      // An incomplete file, or another run has removed it.
    }
  }
}

/**
 * Replaces the key before the certificate: after an interruption, the key does not match, and the pair is issued again.
 */
export function replaceLeaf(files: KeyPairFiles, pem: PemPair): void {
  explained(() => {
    makeFolder(dirname(files.keyFile));
    replaceFile(files.keyFile, pem.key, KEY_MODE);
    replaceFile(files.certFile, pem.certificate, CERTIFICATE_MODE);
  });
}

/** Replaces a file of certificates, or a key. */
export function replacePem(path: string, content: string | Buffer): void {
  explained(() => replaceFile(path, content, path.endsWith(".crt") ? CERTIFICATE_MODE : KEY_MODE));
}

export function isOpenToOthers(keyFile: string): boolean {
  const mode = statSync(keyFile, { throwIfNoEntry: false })?.mode ?? 0;
  return (mode & 0o077) !== 0;
}

/** Makes a key readable for its owner only. Returns whether others could access it. */
export function restrictToOwner(keyFile: string): boolean {
  return explained(() => {
    if (!isOpenToOthers(keyFile)) return false;
    chmodSync(keyFile, KEY_MODE);
    return true;
  });
}

/** Removes temporary files of interrupted runs. */
export function removeAbandoned(folder: string): void {
  for (const path of stagedIn(folder)) {
    const age = Date.now() - (statSync(path, { throwIfNoEntry: false })?.mtimeMs ?? Infinity);
    if (age > ABANDONED_MS) rmSync(path, { force: true });
  }
}

/**
 * Not `recursive: true`, which reports ENOENT on a read-only file system: https://github.com/nodejs/node/issues/47098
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

function publish(path: string, content: string, mode: number): boolean {
  const staged = stageFile(path, content, mode);
  try {
    return link(staged, path);
  } finally {
    rmSync(staged, { force: true });
  }
}

/** link(2) fails if the file exists, unlike rename(2). The file is complete from the start, unlike with O_EXCL. */
function link(staged: string, path: string): boolean {
  try {
    linkSync(staged, path);
    return true;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "EEXIST") return false;
    throw error;
  }
}

/** Sorted; empty if the folder cannot be read. */
export function namesIn(folder: string): string[] {
  try {
    return readdirSync(folder).toSorted();
  } catch {
    return [];
  }
}

function stagedIn(folder: string): string[] {
  return namesIn(folder)
    .filter((name) => STAGED.test(name))
    .map((name) => join(folder, name));
}

/** Explains errors of the operating system. */
function explained<T>(work: () => T): T {
  try {
    return work();
  } catch (error) {
    throw explainSystemError("cannot save the certificates", error);
  }
}
