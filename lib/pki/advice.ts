import type { Cluster } from "../cluster/cluster";
import { quoteForShell } from "../common/messages";

/** How to create certificates. */
export interface PkiAdvice {
  readonly init: string;
  readonly rotate: string;
  /** For CAs that have expired. */
  readonly replaceExpired: string;
  /** For a member, the operator or an application. */
  readonly renew: (name: string) => string;
  readonly issueClient: (name: string) => string;
}

export function pkiAdvice({ stackOption }: Pick<Cluster, "stackOption">): PkiAdvice {
  const run = (words: string): string =>
    stackOption === undefined
      ? `run cdktf-etcd pki ${words}`
      : `run npx cdktf-etcd pki ${words} --stack ${quoteForShell(stackOption)}`;
  return {
    init: run("init"),
    rotate: run("rotate-ca"),
    replaceExpired: run("rotate-ca --allow-downtime"),
    renew: (name) => run(`renew ${name}`),
    issueClient: (name) => run(`issue --client ${name}`),
  };
}
