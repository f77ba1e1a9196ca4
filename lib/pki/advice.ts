import { commandFor } from "../common/advice";

/**
 * Advice for errors about missing or mismatched keys and certificates: get the latest `pki/` folder, because a teammate
 * may have renewed them.
 */
export const UPDATE_PKI =
  'pki/ may be out of date: get the latest copy (see "Teams and CI" in docs/certificates.md)';

/** Remedies for error messages, each of which names a `pki` command to run. */
export interface PkiAdvice {
  readonly init: string;
  readonly rotate: string;
  /** The advice to show if a CA has expired. It explains how to replace the CAs. */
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
