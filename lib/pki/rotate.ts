/** Rotates the CAs in `pki/`. Each step writes the CA files last, because they record that it is complete. */
import { X509Certificate } from "node:crypto";
import { readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import type { Cluster } from "../cluster/cluster";
import { OPERATOR } from "../cluster/pki-layout";
import { ExternalError, UsageError } from "../common/errors";
import { expiresAt, isSignedBy } from "../x509/facts";
import { problemOf } from "../x509/files";
import { privateKeyIn } from "../x509/pem";
import { examineLeaf } from "./examine";
import { replacePem, withPkiFolder } from "./files";
import { allLeaves, assertNotEmpty, authoritiesOf, fileExists, hasExpired } from "./inventory";
import { issueWithLock, refuse, writeLeaf, type PkiWriteOptions } from "./issue";
import { createAuthority, type Signer } from "./make-certificate";
import { clientPlan, PLANES, planPki, type Pki, type Plane } from "./plan";
import { rotationOf, STEP, type Rotation, type RotationStep } from "./rotation-state";
import { authorityProblems, otherTargetProblems } from "./validate";

type NewCas = Rotation["newCas"];

interface RotateOptions extends PkiWriteOptions {
  /**
   * The CA rotation step (1 to 3) to write to `pki/`. Nothing changes if it is already written.
   *
   * @default - the next step
   */
  readonly step?: RotationStep | undefined;
}

/**
 * Writes the next step of a CA rotation to `pki/`, or completes one that was interrupted. Deploy each step to all
 * members before you write the next one: this function does not check the members.
 *
 * 1. Creates new CAs, which are trusted in addition to the old ones.
 * 2. Issues all certificates with the new CAs.
 * 3. Removes the old CAs.
 *
 * If a CA has expired, all three steps are written at once, because a rolling change is no longer possible.
 *
 * @returns the step that `pki/` has now reached
 * @throws {UsageError} if `cdktf-etcd pki` does not manage the certificates of this cluster, or a step would be skipped
 * @throws {ExternalError} if the key of a new CA is missing, or a certificate still needs an old CA
 */
export async function rotateCas(cluster: Cluster, options: RotateOptions = {}): Promise<RotationStep> {
  const pki = planPki(cluster, options);
  assertNotEmpty(pki);
  refuse(otherTargetProblems(pki));
  return withPkiFolder(pki, options.signal, () => writeStep(pki, options));
}

async function writeStep(pki: Pki, options: RotateOptions): Promise<RotationStep> {
  const rotation = rotationOf(pki);
  const isExpired = hasExpiredCa(pki);
  if (!isExpired && rotation?.isWritten === true && rotation.step === options.step) return rotation.step;

  const step = isExpired ? STEP.removeOld : nextStep(rotation);
  if (options.step !== undefined && options.step !== step) {
    throw new UsageError(`cannot write step ${options.step} of the CA rotation: step ${step} is next`, {
      remedy: `write and deploy step ${step} first`,
    });
  }

  const authorities = authoritiesOf(pki);
  refuse(
    PLANES.flatMap((plane) => authorityProblems(authorities[plane], true, pki)).filter(
      // An interrupted run may have installed the new key.
      ({ kind }) => !isExpired || (kind !== "expired" && kind !== "wrong-key"),
    ),
  );

  const newCas = rotation && canKeepNewCas(rotation, step, pki) ? rotation.newCas : await createCas(pki);
  // No step may continue towards CAs whose keys are lost.
  const signers = { client: newSigner("client", newCas, pki), peer: newSigner("peer", newCas, pki) };

  // A folder recovered from S3 lacks the old CA's key, so the new CA must sign the operator's certificate.
  if (step === STEP.trustBoth && !authorities.client.signer) await ensureOperator(signers.client, pki);
  if (step === STEP.reissue) {
    for (const plane of PLANES) installKey(plane, signers[plane].pem, pki);
    await issueWithLock(
      pki,
      { leaves: allLeaves(pki), replaceValid: true, createMissingCas: false },
      options,
    );
  }
  if (isExpired) {
    for (const leaf of allLeaves(pki)) await writeLeaf(leaf, signers[leaf.plane], pki);
    for (const plane of PLANES) installKey(plane, signers[plane].pem, pki);
  } else if (step === STEP.removeOld) refuseOldCertificates(newCas, pki);

  savePreviousCas(rotation, pki);
  for (const plane of PLANES) {
    const ca = newCas[plane];
    const old = authorities[plane].trusted.filter(({ raw }) => !raw.equals(ca.raw));
    const trusted = { [STEP.trustBoth]: [...old, ca], [STEP.reissue]: [ca, ...old], [STEP.removeOld]: [ca] };
    write(pki.authorities[plane].certFile, trusted[step].join(""), pki);
  }
  return step;
}

/**
 * Whether the CAs that `rotation` created can be used for `step`, the next CA rotation step to write. False if:
 * - one of those CAs has expired, or
 * - `rotation` is at its final step and `step` is 1. That begins a separate rotation, which needs its own new CAs.
 */
function canKeepNewCas(rotation: Rotation, step: RotationStep, { now }: Pki): boolean {
  const startsAgain = rotation.step === STEP.removeOld && step === STEP.trustBoth;
  return !startsAgain && !PLANES.some((plane) => expiresAt(rotation.newCas[plane]) < now);
}

export function hasExpiredCa(pki: Pki): boolean {
  return Object.values(authoritiesOf(pki)).some(hasExpired);
}

/** Returns the CA rotation step (1 to 3) to run next. An interrupted step is repeated; a new rotation starts at 1. */
export function nextStep(rotation: Rotation | undefined): RotationStep {
  if (rotation === undefined) return STEP.trustBoth;
  return rotation.isWritten ? (((rotation.step % 3) + 1) as RotationStep) : rotation.step;
}

/**
 * Ends a CA rotation: deletes the old CA keys, and the file that marks the rotation as in progress. Call it once the
 * last step is deployed to all members.
 */
export function endRotation({ layout, projectDir }: Pki): void {
  for (const file of [...PLANES.map(layout.oldCaKeyFile), layout.newCasFile]) {
    rmSync(join(projectDir, file), { force: true });
  }
}

function savePreviousCas(rotation: Rotation | undefined, pki: Pki): void {
  // An interrupted run has saved them, and has already changed one of the CA files.
  if (rotation?.isSplit === true) return;

  const previous = PLANES.map((plane) => read(pki.authorities[plane].certFile, pki));
  write(pki.layout.previousCasFile, Buffer.concat(previous), pki);
}

async function createCas(pki: Pki): Promise<NewCas> {
  const create = async (plane: Plane): Promise<X509Certificate> => {
    const pem = await createAuthority(pki.authorities[plane].commonName, pki.now);
    write(pki.layout.newCaKeyFile(plane), pem.key, pki);
    return new X509Certificate(pem.certificate);
  };
  const client = await create("client");
  const peer = await create("peer");
  write(pki.layout.newCasFile, [client, peer].join(""), pki);
  return { client, peer };
}

/** Returns the certificate and private key of a CA rotation's new client or peer CA. Throws if the key is missing. */
function newSigner(plane: Plane, newCas: NewCas, pki: Pki) {
  const certificate = newCas[plane];
  // Step 2 moves the key from the first file to the second.
  const files = [pki.layout.newCaKeyFile(plane), pki.authorities[plane].keyFile];
  for (const file of files.filter((path) => fileExists(path, pki))) {
    const pem = read(file, pki);
    const key = privateKeyIn(pem);
    if (key !== undefined && certificate.checkPrivateKey(key)) return { certificate, key, pem };
  }
  throw new ExternalError(`key of the new ${plane} CA not found in ${files.join(" or ")}`, {
    remedy: `copy it from the machine that ran the last step; if it is lost, delete ${pki.layout.newCasFile} to start again with step 1`,
  });
}

/** Issues the operator's client certificate if it is missing, e.g. after `pki/` was recovered from the S3 bucket. */
async function ensureOperator(signer: Signer, pki: Pki): Promise<void> {
  const operator = clientPlan(pki.layout, OPERATOR);
  if (!fileExists(operator.certFile, pki)) await writeLeaf(operator, signer, pki);
}

/** Replaces the private key of the client or peer CA in `pki/` with `pem`, and keeps a copy of the old key. */
function installKey(plane: Plane, pem: Buffer, pki: Pki): void {
  const { keyFile } = pki.authorities[plane];
  if (fileExists(keyFile, pki) && !read(keyFile, pki).equals(pem)) {
    write(pki.layout.oldCaKeyFile(plane), read(keyFile, pki), pki);
  }
  write(keyFile, pem, pki);
  rmSync(join(pki.projectDir, pki.layout.newCaKeyFile(plane)), { force: true });
}

function refuseOldCertificates(newCas: NewCas, pki: Pki): void {
  const authorities = authoritiesOf(pki);
  refuse(
    allLeaves(pki).flatMap((leaf) => {
      const { certificate } = examineLeaf(leaf, authorities[leaf.plane], pki);
      if (certificate === undefined || isSignedBy(certificate, newCas[leaf.plane])) return [];
      const remedy = `${pki.advice.renew(leaf.owner)}, deploy the new certificate, then try again`;
      return problemOf("unknown-ca", leaf.certFile, "still needs the old CA", remedy);
    }),
  );
}

function read(file: string, { projectDir }: Pki): Buffer {
  return readFileSync(join(projectDir, file));
}

function write(file: string, content: string | Buffer, { projectDir }: Pki): void {
  replacePem(join(projectDir, file), content);
}
