import { X509Certificate } from "node:crypto";
import { dirname, join } from "node:path";
import type { Cluster } from "../cluster/cluster";
import { checkClientNames, rejectSharedNames, type KeyPairFiles } from "../cluster/pki-layout";
import { ExternalError, UsageError } from "../common/errors";
import { joinAnd } from "../common/messages";
import { expiresAt, expiresSoon } from "../x509/facts";
import { summarize, type FileProblem } from "../x509/files";
import { UPDATE_PKI } from "./advice";
import {
  droppedNames,
  expiresWithItsCa,
  examineAuthority,
  examineLeaf,
  modeProblems,
  reasons,
  withOtherLifetime,
  withRemovedNames,
  type Authority,
  type Leaf,
} from "./examine";
import {
  createPassword,
  finishAuthority,
  recordDeployment,
  removeAbandoned,
  replaceLeaf,
  restrictToOwner,
  withPkiFolder,
  writeAuthority,
} from "./files";
import {
  allLeaves,
  assertNotEmpty,
  authoritiesOf,
  clientLeaf,
  fileExists,
  hasExpired,
  isAbsent,
  missingClientLeaves,
  planesInUse,
} from "./inventory";
import { createAuthority, createLeaf, validityFrom, type Signer } from "./make-certificate";
import { PLANES, planPki, type LeafPlan, type Pki, type PkiOptions, type Plane } from "./plan";
import { rotationOf, STEP, withOldCaProblem } from "./rotation-state";
import { authorityProblems, leafProblems, otherTargetProblems } from "./validate";

/** The result of issuing or checking one certificate and its key, e.g. created, reissued or kept. */
export interface PkiStep {
  /** The action taken. `restricted` means that only the key's file mode was fixed. */
  readonly kind: "created" | "kept" | "reissued" | "restricted";
  /** Path of the certificate, relative to the project. */
  readonly certFile: string;
  /**
   * Why the certificate was reissued, and which SANs it lost. Undefined if it was not reissued, or was renewed on
   * request with neither a problem nor a lost SAN.
   */
  readonly reason: string | undefined;
  readonly endsAt: Date;
}

export type PkiChange = Omit<PkiStep, "endsAt">;

export interface PkiWriteOptions extends PkiOptions {
  /** Called with the result for each certificate, as soon as it has been issued or kept. */
  readonly onStep?: ((step: PkiStep) => void) | undefined;
  /** Aborts the operation before the next certificate is issued. */
  readonly signal?: AbortSignal | undefined;
}

/**
 * Issues the missing or invalid certificates of the members and the operator, first creating the client and peer CAs if
 * there are none. Also creates the missing certificates of `clients`, with their passwords. Existing CAs are never
 * replaced. Safe to rerun after an interruption, and to run concurrently.
 *
 * @throws {UsageError} if `cdktf-etcd pki` does not manage the certificates of this cluster
 * @throws {ExternalError} if a CA is incomplete, or its key is needed and missing; nothing was changed in this case
 */
export async function ensurePki(cluster: Cluster, options: PkiWriteOptions = {}): Promise<PkiStep[]> {
  const pki = planPki(cluster, options);
  const leaves = [...pki.leaves, ...missingClientLeaves(pki)];
  return issueAll(pki, { leaves, replaceValid: false, createMissingCas: true }, options);
}

/** Returns the changes that {@link ensurePki} would make, other than for `clients`. Throws the same errors. */
export function previewPki(cluster: Cluster): PkiChange[] {
  const pki = planPki(cluster);
  const work = { leaves: pki.leaves, replaceValid: false, createMissingCas: true };
  const { authorities, leaves, mustCreate } = examineAll(pki, work);
  const restriction = ({ plan: files }: Authority | Leaf): PkiChange[] =>
    modeProblems(files, pki).map(() => ({
      kind: "restricted",
      certFile: files.certFile,
      reason: undefined,
    }));

  const caChanges = Object.values(authorities).flatMap((ca): PkiChange[] =>
    mustCreate(ca) ? [{ kind: "created", certFile: ca.plan.certFile, reason: undefined }] : restriction(ca),
  );
  const leafChanges = leaves.flatMap((leaf) =>
    mustIssue(leaf, work) ? changeOf(leaf, pki) : restriction(leaf),
  );
  return [...caChanges, ...leafChanges];
}

interface IssueRequest {
  /** Names of the members to issue certificates for. Each gets three: server, peer, and one for its HTTP gateway. */
  readonly members?: readonly string[] | undefined;
  /** Names of the clients, e.g. applications, that each get a certificate. etcd takes the name as the user name. */
  readonly clients?: readonly string[] | undefined;
}

/**
 * Issues the certificates of the named members and clients, unless they already have valid ones. The CAs must exist;
 * `ensurePki` creates them.
 *
 * @throws {UsageError} if there is no such member, or the name of a client is invalid
 * @throws {ExternalError} if a CA or its key is missing; nothing was changed in this case
 */
export async function issueCertificates(
  cluster: Cluster,
  { members = [], clients = [] }: IssueRequest,
  options: PkiWriteOptions = {},
): Promise<PkiStep[]> {
  const pki = planPki(cluster, options);
  const unknown = members.filter((name) => !pki.memberNames.includes(name));
  if (unknown.length > 0) {
    throw new UsageError(
      `member ${unknown.join(", ")} not found in the definition; its members are ${pki.memberNames.join(", ")}`,
      { remedy: `for an application's certificate, ${pki.advice.issueClient("NAME")}` },
    );
  }
  checkClientNames(clients);

  const leaves = [
    ...pki.leaves.filter(({ purpose, owner }) => purpose !== "client" && members.includes(owner)),
    ...[...new Set(clients)].map((name) => clientLeaf(pki, name)),
  ];
  return issueLeaves(pki, leaves, options);
}

/** Issues each of these certificates if it is missing or invalid. */
export const issueLeaves = (pki: Pki, leaves: LeafPlan[], options: PkiWriteOptions): Promise<PkiStep[]> =>
  issueAll(pki, { leaves, replaceValid: false, createMissingCas: false }, options);

export interface RenewRequest {
  /** Owners of the certificates to renew: members, applications or `operator`. */
  readonly names?: readonly string[] | undefined;
  /** Whether to renew all member and client certificates. @default false */
  readonly all?: boolean | undefined;
  /**
   * Renews the certificates that expire within this time. Ignored if `names` or `all` is set.
   *
   * @default - a third of their life, up to 30 days
   */
  readonly withinMs?: number | undefined;
}

/**
 * Renews member and client certificates, with new keys. By default, renews those that expire soon. Use `names` to
 * select members or clients, or `all` to renew every certificate.
 *
 * @returns one result per renewed certificate
 * @throws {UsageError} if one of `names` has no certificate
 * @throws {ExternalError} before changing anything, if a CA has expired or its certificate or key is missing
 */
export async function renewCertificates(
  cluster: Cluster,
  { names = [], all = false, withinMs }: RenewRequest = {},
  options: PkiWriteOptions = {},
): Promise<PkiStep[]> {
  const pki = planPki(cluster, options);
  assertNotEmpty(pki);

  const every = allLeaves(pki);
  const owners = [...new Set(every.map(({ owner }) => owner))];
  const unknown = names.filter((name) => !owners.includes(name));
  if (unknown.length > 0) {
    throw new UsageError(
      `no certificate found for ${unknown.join(", ")}; there are certificates for ${owners.join(", ")}`,
      {
        remedy: `to issue one for an application, ${pki.advice.issueClient("NAME")}`,
      },
    );
  }

  const authorities = authoritiesOf(pki);
  const expired = names.length > 0 ? [] : Object.values(authorities).filter(hasExpired);
  refuse(expired.flatMap((authority) => authorityProblems(authority, true, pki)));

  const isDue = (leaf: LeafPlan): boolean => {
    const authority = authorities[leaf.plane];
    const { certificate } = examineLeaf(leaf, authority, pki);
    // If a certificate is valid until its CA expires, a new one would not last longer.
    if (certificate === undefined || expiresWithItsCa(certificate, authority)) return false;
    if (withinMs === undefined) return expiresSoon(certificate, pki.now);
    return expiresAt(certificate).getTime() - pki.now.getTime() <= withinMs;
  };
  const leaves = every.filter((leaf) => all || (names.length > 0 ? names.includes(leaf.owner) : isDue(leaf)));
  return reissue(pki, leaves, options);
}

/** Replaces these certificates and their keys, even if they are valid. */
export async function reissue(pki: Pki, leaves: LeafPlan[], options: PkiWriteOptions): Promise<PkiStep[]> {
  if (leaves.length === 0) return [];
  return issueAll(pki, { leaves, replaceValid: true, createMissingCas: false }, options);
}

/** A request to issue certificates: which ones, and whether to replace valid ones and create missing CAs. */
interface Work {
  readonly leaves: readonly LeafPlan[];
  /** Whether to reissue certificates even if they are still valid. */
  readonly replaceValid: boolean;
  /**
   * Whether to create missing CAs that are not in use yet. During a CA rotation, this also reissues the members'
   * certificates that the old CA signed.
   */
  readonly createMissingCas: boolean;
}

/**
 * Loads and validates the existing CAs and certificates in `pki/`. Runs before any certificate is issued, so that an
 * error leaves the files unchanged.
 *
 * @throws {ExternalError} if the user has to fix something, e.g. restore a missing CA key
 */
function examineAll(pki: Pki, work: Work) {
  refuse(otherTargetProblems(pki));
  rejectSharedNames(work.leaves.filter((leaf) => sharesName(leaf, pki)).map(({ owner }) => owner));

  const inUse = planesInUse(pki);
  const authorities: Record<Plane, Authority> = authoritiesOf(pki);
  const needsNewCa = work.createMissingCas && rotationOf(pki)?.step === STEP.reissue;
  const leaves = work.leaves
    .map((leaf) => examineLeaf(leaf, authorities[leaf.plane], pki))
    .map((leaf) => withOtherLifetime(withRemovedNames(leaf), authorities[leaf.plan.plane], pki))
    .map((leaf) => (needsNewCa ? withOldCaProblem(leaf, authorities[leaf.plan.plane]) : leaf));

  const planes = PLANES.filter(
    (plane) => work.createMissingCas || work.leaves.some((leaf) => leaf.plane === plane),
  );
  const mustCreate = (authority: Authority): boolean =>
    work.createMissingCas && isAbsent(authority) && !inUse.includes(authority.plan.plane);

  const caProblems = planes.flatMap((plane) =>
    mustCreate(authorities[plane]) ? [] : authorityProblems(authorities[plane], inUse.includes(plane), pki),
  );
  // Such a file may belong to something else, so it is not replaced.
  const unreadable = leaves
    .flatMap((leaf) => leafProblems(leaf, pki))
    .filter(({ kind }) => kind === "unreadable");
  const missingSigners = planes.flatMap((plane) => {
    const toSign = leaves.filter((leaf) => leaf.plan.plane === plane && mustIssue(leaf, work));
    return missingSigner(authorities[plane], toSign);
  });
  refuse([...caProblems, ...unreadable, ...missingSigners]);

  return { authorities, leaves, planes, mustCreate };
}

async function issueAll(pki: Pki, work: Work, options: PkiWriteOptions): Promise<PkiStep[]> {
  if (!work.createMissingCas) assertNotEmpty(pki);
  return withPkiFolder(pki, options.signal, () => issueWithLock(pki, work, options));
}

/** Issues the requested CAs and certificates into the cluster's `pki/` folder, which the caller must have locked. */
export async function issueWithLock(pki: Pki, work: Work, options: PkiWriteOptions): Promise<PkiStep[]> {
  for (const plane of PLANES) finishAuthority(absolute(pki.authorities[plane], pki));
  const { authorities, leaves, planes, mustCreate } = examineAll(pki, work);
  foldersOf(pki).forEach(removeAbandoned);
  // The record comes first, so that a killed run leaves no CA without it. Existing CAs may belong to any deployment.
  if (Object.values(authorities).every(mustCreate)) recordDeployment(pki);

  const steps: PkiStep[] = [];
  const take = (step: PkiStep): void => {
    steps.push(step);
    options.onStep?.(step);
  };

  for (const plane of planes) {
    options.signal?.throwIfAborted();
    if (mustCreate(authorities[plane])) {
      const plan = pki.authorities[plane];
      writeAuthority(absolute(plan, pki), await createAuthority(plan.commonName, pki.now));
      authorities[plane] = examineAuthority(plan, pki);
      take({ ...keep(authorities[plane], pki), kind: "created" });
    } else if (work.createMissingCas) take(keep(authorities[plane], pki));
  }

  for (const leaf of leaves) {
    options.signal?.throwIfAborted();
    if (mustIssue(leaf, work)) {
      const change = changeOf(leaf, pki);
      // The password comes first, so that a killed run leaves no certificate without it.
      if (change.kind === "created" && needsPassword(leaf.plan, pki)) {
        createPassword(join(pki.projectDir, pki.layout.passwordFile(leaf.plan.owner)));
      }
      take({ ...change, endsAt: await writeLeaf(leaf.plan, authorities[leaf.plan.plane].signer, pki) });
    } else take(keep(leaf, pki));
  }
  return steps;
}

const needsPassword = ({ purpose, owner }: LeafPlan, { clients }: Pki): boolean =>
  purpose === "client" && clients?.[owner]?.password === true;

/** Whether issuing this certificate would give a client and a member the same name, and so the same etcd user. */
function sharesName({ purpose, owner }: LeafPlan, pki: Pki): boolean {
  const { layout, memberNames } = pki;
  // Removed members count while their certificates are in `pki/`, because their etcd users may still exist.
  return purpose === "client"
    ? memberNames.includes(owner) || fileExists(layout.server(owner).certFile, pki)
    : fileExists(layout.client(owner).certFile, pki);
}

/**
 * Throws one error that lists the problems of certificate and key files. Does nothing if the list is empty.
 *
 * @throws {ExternalError} with all problems, if there are any
 */
export function refuse(problems: readonly FileProblem[]): void {
  if (problems.length === 0) return;
  const { message, remedy } = summarize(problems);
  throw new ExternalError(message, { remedy });
}

/** Reports that the CA's private key is missing or unusable, if there are certificates (`leaves`) to sign with it. */
function missingSigner(
  { plan: { keyFile }, signer, problems, keyProblem }: Authority,
  leaves: readonly Leaf[],
): FileProblem[] {
  // Other problems of the CA are already reported.
  if (signer !== undefined || keyProblem === undefined || problems.length > 0 || leaves.length === 0) {
    return [];
  }

  const files = leaves.map(({ plan: { certFile }, problems: found }) =>
    found.length === 0 ? certFile : `${certFile} (${reasons(certFile, found)})`,
  );
  return [
    {
      kind: keyProblem.kind,
      message: `${keyProblem.message}, but is needed to sign ${files.join(", ")}`,
      remedy:
        keyProblem.kind === "missing"
          ? `${UPDATE_PKI}\nor restore the CA key and try again; you can remove it afterwards`
          : `${keyProblem.remedy}\nthen move it to ${keyFile}; you can restore the encrypted key afterwards`,
    },
  ];
}

function mustIssue(leaf: Leaf, { replaceValid }: Work): boolean {
  return replaceValid || leaf.problems.length > 0;
}

function changeOf(leaf: Leaf, pki: Pki): PkiChange {
  const { certFile, keyFile } = leaf.plan;
  const isFirst = !fileExists(certFile, pki) && !fileExists(keyFile, pki);
  if (isFirst) return { kind: "created", certFile, reason: undefined };

  const dropped = joinAnd(droppedNames(leaf));
  const notes = [
    reasons(certFile, leaf.problems),
    dropped && `the new one is not valid for ${dropped} (to keep a name, add it to tls.extraNames)`,
  ];
  return { kind: "reissued", certFile, reason: notes.filter(Boolean).join("; ") || undefined };
}

/** Keeps an existing certificate, and returns a report entry that says so. Makes its key file private if needed. */
function keep({ plan, certificate }: Authority | Leaf, { projectDir }: Pki): PkiStep {
  const { certFile, keyFile } = plan;
  if (certificate === undefined) throw new TypeError(`${certFile} is missing`);
  const kind = restrictToOwner(join(projectDir, keyFile)) ? "restricted" : "kept";
  return { kind, certFile, reason: undefined, endsAt: expiresAt(certificate) };
}

function foldersOf(pki: Pki): Set<string> {
  const files = [...Object.values(pki.authorities), ...pki.leaves];
  return new Set(files.map((pair) => dirname(absolute(pair, pki).certFile)));
}

/** Creates and saves a certificate and its key, and returns the expiry date. */
export async function writeLeaf(plan: LeafPlan, signer: Signer | undefined, pki: Pki): Promise<Date> {
  if (signer === undefined) throw new TypeError(`no CA key to sign ${plan.certFile}`);
  const life = validityFrom(pki.now, plan.lifetimeMs ?? pki.lifetimeMs, expiresAt(signer.certificate));
  const pem = await createLeaf(plan, life, signer);
  replaceLeaf(absolute(plan, pki), pem);
  return expiresAt(new X509Certificate(pem.certificate));
}

export function absolute({ certFile, keyFile }: KeyPairFiles, { projectDir }: Pki): KeyPairFiles {
  return { certFile: join(projectDir, certFile), keyFile: join(projectDir, keyFile) };
}
