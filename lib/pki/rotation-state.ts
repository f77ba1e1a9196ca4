import type { X509Certificate } from "node:crypto";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { isSignedBy } from "../x509/facts";
import { problemOf } from "../x509/files";
import { certificatesIn } from "../x509/pem";
import type { Authority, Leaf } from "./examine";
import { authoritiesOf, fileExists } from "./inventory";
import { PLANES, type Pki, type Plane } from "./plan";

/** A step of a CA rotation: 1 adds the new CAs, 2 reissues all certificates, and 3 removes the old CAs. */
export type RotationStep = 1 | 2 | 3;

export const STEP = { trustBoth: 1, reissue: 2, removeOld: 3 } as const;

export interface Rotation {
  readonly newCas: Readonly<Record<Plane, X509Certificate>>;
  /** The latest step of the CA rotation (1 to 3) that was started. It may be unfinished. */
  readonly step: RotationStep;
  /** Whether all files of the current CA rotation step were written to `pki/`. They may not be deployed yet. */
  readonly isWritten: boolean;
  /** Whether the CA rotation was interrupted after updating just one of the two CA files (client and peer). */
  readonly isSplit: boolean;
}

/** Reads the progress of a CA rotation from the files in `pki/`. Returns undefined if none is in progress. */
export function rotationOf(pki: Pki): Rotation | undefined {
  const { newCasFile } = pki.layout;
  if (!fileExists(newCasFile, pki)) return undefined;
  const [client, peer] = certificatesIn(readFileSync(join(pki.projectDir, newCasFile)));
  if (client === undefined || peer === undefined) return undefined;

  const newCas = { client, peer };
  const authorities = authoritiesOf(pki);
  // A CA file contains [old, new] after step 1, [new, old] after step 2, and [new] after step 3.
  const written = PLANES.map((plane) => {
    const { trusted } = authorities[plane];
    const index = trusted.findIndex(({ raw }) => raw.equals(newCas[plane].raw));
    if (index === 0) return trusted.length === 1 ? STEP.removeOld : STEP.reissue;
    return index === -1 ? 0 : STEP.trustBoth;
  });

  // Step 2 installs the new keys before it changes any certificate.
  const hasNewKey = authorities.client.signer?.certificate.raw.equals(client.raw) === true;
  const step = Math.max(...written, hasNewKey ? STEP.reissue : STEP.trustBoth) as RotationStep;
  const isWritten = written.every((stepOfFile) => stepOfFile === step);
  return { newCas, step, isWritten, isSplit: written[0] !== written[1] };
}

/**
 * Marks a member's certificate for reissue during a CA rotation. If the new CA did not sign it, returns a copy of
 * `leaf` with the problem "needs the old CA" added. Otherwise, returns `leaf` unchanged.
 */
export function withOldCaProblem(leaf: Leaf, { signer }: Authority): Leaf {
  const { plan, certificate, problems } = leaf;
  if (plan.purpose === "client" || !certificate || !signer || isSignedBy(certificate, signer.certificate)) {
    return leaf;
  }
  // This happens if a member was removed before the rotation reissued all certificates, and is then added again.
  const problem = problemOf("unknown-ca", plan.certFile, "needs the old CA", "renew it");
  return { ...leaf, problems: [...problems, problem] };
}
