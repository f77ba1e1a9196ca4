/** Keeps `grant` from changing users that `clients` controls, because the next deploy would undo the change. */
import { existsSync } from "node:fs";
import { entryAdvice, revocationAdvice } from "../../access/client-advice";
import { markedClients, type WantedClient } from "../../access/clients";
import { listRoles, ROOT } from "../../access/users";
import type { ClusterClient } from "../../client";
import type { ClusterOutputs } from "../../cluster/outputs";
import { pkiLayout } from "../../cluster/pki-layout";
import { quotedCommand } from "../../common/advice";
import { UsageError } from "../../common/errors";
import { quoteForShell } from "../../common/messages";
import { definitionFile, loadCluster, type DefinitionOptions } from "../../project/definition-file";
import type { ClusterConnection } from "../../verification";
import type { GrantRequest } from "./grant";

interface SelectedCluster {
  readonly options: DefinitionOptions;
  readonly connection: ClusterConnection;
  readonly outputs: ClusterOutputs | undefined;
}

export const definitionLabel = (options: DefinitionOptions): string =>
  options.stack === undefined ? definitionFile(options) : `the EtcdCluster of ${options.stack}`;

/** @throws {CdktfEtcdError} if the cluster's users are declared in `clients`, or its definition is invalid */
export async function refuseIfDeclared(
  client: ClusterClient,
  request: GrantRequest,
  { options, connection, outputs }: SelectedCluster,
): Promise<void> {
  const { expectation, signal } = connection;
  if (expectation?.clients !== undefined && outputs !== undefined) {
    const { declared, ours } = expectation.clients;
    if (declared === undefined) return;

    const reserved = [...ours, ...outputs.members.map(({ name }) => name)];
    throw new UsageError(
      `nothing was changed, because the users are declared under clients in ${definitionLabel(options)}`,
      {
        remedy: reserved.includes(request.name)
          ? `${request.name} is an administrator or a member; ${quotedCommand("up")} gives it the access that it needs`
          : editAdvice(declared(), request, outputs),
      },
    );
  }

  // With --outputs-file, nothing else reports an invalid definition, which may have clients.
  if (outputs !== undefined && existsSync(definitionFile(options))) await loadCluster(options);

  const { value: roles } = await client.hedged(listRoles, { signal });
  if (markedClients(roles).length === 0) return;
  throw new UsageError("nothing was changed, because a definition has declared users of this cluster", {
    remedy: [
      "edit clients in that definition, and deploy it",
      "to see the entry to write, repeat this command with --cluster FILE or --stack FOLDER, and without --endpoints",
    ].join("\n"),
  });
}

function editAdvice(
  declared: readonly WantedClient[],
  request: GrantRequest,
  outputs: ClusterOutputs,
): string {
  const { name, kind, permissions, isRoot, password } = request;
  if (kind === "grant") {
    return entryAdvice(declared, {
      name,
      access: isRoot === true ? ROOT : permissions,
      needsPassword: password !== undefined,
      hasKey: existsSync(pkiLayout(outputs).client(name).certFile),
    });
  }

  const present = declared.find((client) => client.name === name);
  if (present !== undefined) return revocationAdvice(present, permissions);
  return `${quoteForShell(name)} has no entry; if its user exists, ${quotedCommand("verify")} shows how to delete it`;
}
