/** The `clients` of a definition, together with their files in `pki/`. */
import { existsSync } from "node:fs";
import { describeProblem } from "../access/client-words";
import type { WantedClient } from "../access/clients";
import type { ClientProblem } from "../access/compare-clients";
import { ALL_KEYS, type Permission } from "../access/permissions";
import { parsePrefix } from "../common/prefix";
import { prefixRange } from "../client";
import { hasOwnCertificates, type Cluster } from "../cluster/cluster";
import type { ClientDefinition } from "../cluster/definition-clients";
import { pkiLayout, type PkiLayout } from "../cluster/pki-layout";
import { CdktfEtcdError, UsageError, type Diagnostic } from "../common/errors";
import { pkiAdvice } from "../pki/advice";
import { clientLeaf } from "../pki/inventory";
import { lacksCaKey } from "../project/certificates";
import { readPassword } from "../project/credentials";

/**
 * Returns the clients that a definition declares. A problem with a client's files does not throw, because it must not
 * block anything else.
 *
 * @param mayIssue whether missing certificates can still be created, with their passwords, if the CA key is here
 */
export function wantedClients(cluster: Cluster, mayIssue = true): WantedClient[] {
  const layout = pkiLayout(cluster);
  const canIssue = mayIssue && !lacksCaKey(layout);
  return Object.entries(cluster.clients ?? {}).map(([name, entry]) => {
    const { root = false, password = false } = entry;
    const permissions = root ? [ALL_KEYS] : permissionsOf(entry);
    const access = { name, isRoot: root, permissions, passwordFile: undefined };
    if (hasOwnCertificates(cluster)) return { ...access, hasOwnCertificate: true };

    const lacksCertificate = !existsSync(layout.client(name).certFile);
    const client = {
      ...access,
      lacksCertificate,
      whyNotCreated: lacksCertificate && !canIssue ? missingCertificate(name, cluster) : undefined,
      problem: certificateProblem(name, password, layout),
    };
    if (!password) return client;
    return { ...client, passwordFile: layout.passwordFile(name), ...passwordOf(name, layout, canIssue) };
  });
}

function missingCertificate(name: string, cluster: Cluster): Diagnostic {
  const { folder, client } = pkiLayout(cluster);
  return {
    message: `${client(name).certFile} not found, and cannot be created here`,
    remedy: `${pkiAdvice(cluster).init} on a machine with the CA keys, copy ${folder} from there, and run this command again`,
  };
}

function permissionsOf({ read = [], readWrite = [] }: ClientDefinition): Permission[] {
  const writable = new Set(readWrite.map(parsePrefix));
  const prefixes = new Set([...writable, ...read.map(parsePrefix)]);
  return [...prefixes].map((prefix) => ({
    ...prefixRange(prefix),
    canRead: true,
    canWrite: writable.has(prefix),
  }));
}

/** Returns why a client's certificate does not fit its entry; undefined if it does, or is not on this machine. */
function certificateProblem(name: string, hasPassword: boolean, layout: PkiLayout): Diagnostic | undefined {
  const newName = "declare the client under a new name";
  if (existsSync(layout.server(name).certFile)) {
    return { message: "a former member has this name, and its certificate would log in", remedy: newName };
  }

  const { certFile } = layout.client(name);
  if (!existsSync(certFile)) return undefined;
  if (clientLeaf({ layout, projectDir: "." }, name).hasCommonName !== hasPassword) return undefined;

  if (hasPassword) {
    return {
      message: `${certFile} has a common name, so it logs in without a password`,
      remedy: `${newName}, or remove password: true`,
    };
  }
  return {
    message: `${certFile} has no common name, so it needs a password`,
    remedy: `${newName}, or set password: true`,
  };
}

function passwordOf(
  name: string,
  layout: PkiLayout,
  canIssue: boolean,
): Pick<WantedClient, "password" | "getsPassword" | "problem"> {
  const file = layout.passwordFile(name);
  if (!existsSync(file)) {
    const { certFile, keyFile } = layout.client(name);
    return { getsPassword: canIssue && !existsSync(certFile) && !existsSync(keyFile) };
  }

  try {
    return { password: readPassword(file, "its password") };
  } catch (error) {
    if (!(error instanceof CdktfEtcdError)) throw error;
    return { problem: { message: error.message, remedy: "put the client's password in that file" } };
  }
}

/** @throws {UsageError} if there is a problem */
export function refuseClientProblems(problems: readonly ClientProblem[] = []): void {
  if (problems.length === 0) return;
  throw new UsageError(problems.map(describeProblem).join("\n"), {
    remedy: [...new Set(problems.map(({ remedy }) => remedy))].join("\n"),
  });
}
