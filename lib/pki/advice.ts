import { commandFor } from "../common/advice";

/**
 * Advice for a private key that is missing, or does not match its certificate. The likely cause is that a teammate has
 * renewed the certificate and key in their own copy of `pki/`.
 */
export const UPDATE_PKI =
  'pki/ may be out of date: get the latest copy (see "Teams and CI" in docs/certificates.md)';

/** Remedies for error messages, each of which names a `pki` command to run. */
export interface PkiAdvice {
  readonly init: string;
  readonly rotate: string;
  /** Advice to replace CAs that have expired. */
  readonly replaceExpired: string;
  /** Returns advice to renew the certificates of a member, the operator or an application. */
  readonly renew: (name: string) => string;
  readonly issueClient: (name: string) => string;
}

export function pkiAdvice({ stackOption }: { readonly stackOption?: string | undefined }): PkiAdvice {
  const run = (words: string): string => `run ${commandFor(`pki ${words}`, { stack: stackOption })}`;
  return {
    init: run("init"),
    rotate: run("rotate-ca"),
    replaceExpired: run("rotate-ca --allow-downtime"),
    renew: (name) => run(`renew ${name}`),
    issueClient: (name) => run(`issue --client ${name}`),
  };
}
