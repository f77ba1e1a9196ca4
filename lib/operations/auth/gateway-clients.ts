/** Certificates without a common name, which clients of etcd's HTTP gateway need with authentication. */
import { entryAdvice, newNameAdvice } from "../../access/client-advice";
import { ROOT } from "../../access/users";
import type { Cluster } from "../../cluster/cluster";
import { checkClientNames, OPERATOR } from "../../cluster/pki-layout";
import { GATEWAY_CERTIFICATE } from "../../cluster/settings/named";
import { TRAITS } from "../../cluster/traits";
import { quotedCommand } from "../../common/advice";
import { ExternalError, UsageError } from "../../common/errors";
import { joinAnd } from "../../common/messages";
import { withEndpoints } from "../../connection/connect";
import { clientLeaf, fileExists } from "../../pki/inventory";
import { issueLeaves, type PkiWriteOptions } from "../../pki/issue";
import { clientPlan, planPki, type Pki } from "../../pki/plan";
import type { DefinitionOptions } from "../../project/definition-file";
import type { Io } from "../../project/io";
import { requireOutput } from "../../project/not-deployed";
import { targetOf } from "../../targets";
import { verify } from "../../verification";
import { gatewayAccess } from "../../verification/checks/gateway";
import { openOptions } from "../options";

/**
 * Issues certificates for clients of etcd's HTTP gateway. They have no common name, because the gateway rejects
 * certificates with one when authentication is enabled.
 *
 * @throws {UsageError} if a name is invalid or reserved, or such a certificate does not fit `clients`
 * @throws {ExternalError} if it cannot confirm that each member has a separate certificate for its gateway
 */
export async function issueWithoutCommonName(
  cluster: Cluster,
  names: readonly string[],
  options: DefinitionOptions,
  io: Io & PkiWriteOptions,
): Promise<void> {
  const pki = planPki(cluster);
  checkClientNames(names);
  if (names.includes(OPERATOR) || names.includes(ROOT)) {
    throw new UsageError(`${OPERATOR} and ${ROOT} log in with the common name of their certificates`);
  }
  for (const name of names) requirePasswordEntry(name, pki);

  const { state } = await targetOf(cluster);
  await requireOutput(cluster, state, "--no-common-name has to check the running members");
  // A gateway that uses the member's own certificate would give these clients the member's permissions.
  const unsafe = await unconfirmedMembers(cluster, options, io);
  if (unsafe.length > 0) {
    throw new ExternalError(
      `gateway certificate not confirmed for ${joinAnd(unsafe)}; --no-common-name is safe only if each member's HTTP gateway has its own certificate`,
      { remedy: `run ${quotedCommand("up")} with etcd 3.5 or newer, then this command again` },
    );
  }

  const leaves = [...new Set(names)].map((name) => clientPlan(pki.layout, name, false));
  await issueLeaves(pki, leaves, io);
}

/** Throws if the definition has `clients`, and this client does not log in with a password. */
function requirePasswordEntry(name: string, pki: Pki): void {
  const { clients } = pki;
  if (clients === undefined) return;

  const isDeclared = Object.hasOwn(clients, name);
  const { certFile, hasCommonName } = clientLeaf(pki, name);
  const hasKey = fileExists(certFile, pki);
  if (clients[name]?.password === true && !hasCommonName) return;

  const added = { name, needsPassword: true, hasKey };
  if (isDeclared || (hasKey && hasCommonName)) {
    throw new UsageError(`${name} logs in with the common name of its certificate`, {
      remedy: newNameAdvice(added),
    });
  }
  throw new UsageError(`${name} is not declared in clients`, { remedy: entryAdvice([], added) });
}

async function unconfirmedMembers(cluster: Cluster, options: DefinitionOptions, io: Io): Promise<string[]> {
  const { verdict, checks } = await withEndpoints(options, io.signal, (connection) =>
    verify({ ...connection, checks: [gatewayAccess.id, "membership"] }),
  );
  const { results = [] } = checks.find(({ id }) => id === gatewayAccess.id) ?? {};
  const open = results.filter(
    ({ outcome, kind }) => outcome === "failed" || (outcome === "warned" && kind !== "unfinished"),
  );
  if (open.length > 0) return open.map(({ endpoint = "" }) => endpoint);

  const isTested = results.every(({ kind }) => kind === "gateway-rejects-anonymous");
  if (verdict === "healthy" && isTested && cluster.learners.length === 0) return [];

  // Without authentication, no request shows the gateway's user, but the members' settings do.
  const settings = openOptions(options, io, TRAITS[cluster.target].stepTimeoutMs);
  const quiet = { ...io, onLine: () => undefined };
  return (await targetOf(cluster)).open("read", settings, quiet, async (deployment) => {
    // Before a takeover, the preflight would refuse the old etcd. The new members get their gateway certificates.
    if (deployment.isNew === true) return [];

    await deployment.preflight();
    const request = { command: "up", restart: [], dryRun: true, plannedCertificates: [] } as const;
    const { clusterState, machines } = await deployment.survey(request);
    const members = machines && clusterState.hasQuorum ? clusterState.listed : undefined;
    if (members === undefined) return ["a cluster that does not respond"];

    const isSafe = (name: string): boolean =>
      clusterState.actual.some(
        (member) => member.name === name && member.isRunning && GATEWAY_CERTIFICATE in member.settings,
      );
    return members.filter(({ name }) => !isSafe(name)).map(({ name, id }) => name || id);
  });
}
