/** The configuration of Kubernetes or Patroni, and what it still needs before it can use the cluster. */
import { existsSync } from "node:fs";
import { ROOT } from "../../client";
import { checkClientNames, OPERATOR, pkiLayout } from "../../cluster/pki-layout";
import { AS_OPERATOR, commandFor, quotedCommand } from "../../common/advice";
import { CdktfEtcdError, ExternalError, UsageError } from "../../common/errors";
import { joinAnd, quoteForShell } from "../../common/messages";
import { printWarning } from "../../common/print";
import { clientConfiguration, type ClientConfiguration } from "../../connection/client-configuration";
import { withMembers } from "../../connection/connect";
import { deployedOutputs } from "../../connection/deployed";
import type { EndpointOptions } from "../../connection/endpoint-options";
import { clientLeaf } from "../../pki/inventory";
import type { LeafPlan } from "../../pki/plan";
import { definitionOf } from "../../project/definition-file";
import { listMembers } from "../../client/member-status";
import { usersWithPassword } from "./authentication";
import { listPermissions, passwordCommands, passwordFileOf, prefixOf } from "./grant";

export interface ApplicationConfiguration extends ClientConfiguration {
  /** The prefixes that its user can read and write. @default - unknown */
  readonly prefixes?: readonly string[] | undefined;
}

/**
 * Asks the cluster as the operator, and warns if the user or its permission is missing.
 *
 * @param application its usual client name. Patroni needs a password and a prefix; the others need the role root.
 * @throws {UsageError} if it would get the operator's certificate, or one with which it cannot log in
 * @throws {ExternalError} if its certificate has to be issued; the remedy has all missing commands
 */
export async function applicationConfiguration(
  application: "kube-apiserver" | "k3s" | "patroni",
  given: EndpointOptions,
  signal: AbortSignal,
): Promise<ApplicationConfiguration> {
  if (given.endpoints !== undefined) return clientConfiguration(given);
  const isPatroni = application === "patroni";
  const deployed = await deployedOutputs(given);
  const options = { ...given, deployed };
  const { tls } = deployed;
  const cluster = await definitionOf(deployed, given);
  if (isPatroni && !(cluster?.etcd.settings.enableGrpcGateway ?? tls !== undefined)) {
    printWarning({
      message: "Patroni needs etcd's HTTP gateway, which is off",
      remedy: `set etcd.settings.enableGrpcGateway: true, and run ${quotedCommand("up")}`,
    });
  }
  if (tls === undefined || given.cert !== undefined) return clientConfiguration(options);
  const layout = pkiLayout(deployed);
  const { client = OPERATOR, user = client } = given;
  const isManaged = tls.caFile === layout.clientCa.certFile;
  const reserved = [OPERATOR, ROOT, ...deployed.members.map(({ name }) => name)];
  if (reserved.includes(client) || reserved.includes(user) || !isManaged) {
    throw new UsageError(`${application} needs its own certificate and user`, {
      remedy: isManaged ? `use --client ${application}` : "use --cert and --key",
    });
  }
  checkClientNames([client]);
  const leaf = clientLeaf({ layout, projectDir: "." }, client);
  if (!isPatroni && !leaf.hasCommonName) {
    throw new UsageError(`${leaf.certFile} has no common name, so ${application} cannot log in with it`, {
      remedy:
        "use a different --client; or if no application uses this certificate, delete it, and run this command again",
    });
  }

  const found = await readUser(
    user,
    isPatroni,
    { cluster: given.cluster, stack: given.stack, deployed },
    signal,
  );
  const hasAuth = found?.isAuthEnabled === true || cluster?.auth === true;
  const needsPassword = isPatroni && (hasAuth || !leaf.hasCommonName);
  const isIssued = existsSync(leaf.certFile) && existsSync(leaf.keyFile);
  const missing = found && (hasAuth || needsPassword) ? missingAccess(found, leaf, needsPassword) : [];
  const mustIssue = !isIssued || (needsPassword && leaf.hasCommonName);
  if (mustIssue) {
    missing.unshift({
      what: needsPassword ? "a certificate without a common name" : "a certificate",
      commands: [`${commandFor("pki issue")} --client ${client}${needsPassword ? " --no-common-name" : ""}`],
    });
  }
  const message = `${client} needs ${joinAnd(missing.map(({ what }) => what))}`;
  const remedy = ["run:", ...missing.flatMap(({ commands }) => commands)].join(mustIssue ? "\n  " : "\n    ");
  if (mustIssue) throw new ExternalError(message, { remedy });
  const configuration = await clientConfiguration(needsPassword ? { ...options, user } : options);
  if (missing.length > 0) printWarning({ message, remedy });
  return { ...configuration, prefixes: found?.prefixes };
}

interface FoundUser {
  readonly name: string;
  readonly isAuthEnabled: boolean;
  readonly exists: boolean;
  readonly isRoot: boolean;
  /** Only checked for Patroni. */
  readonly lacksPassword: boolean;
  readonly prefixes: readonly string[];
}

/** @returns undefined, after a warning, if the cluster cannot be asked */
function readUser(
  name: string,
  isPatroni: boolean,
  options: EndpointOptions,
  signal: AbortSignal,
): Promise<FoundUser | undefined> {
  return withMembers(options, signal, async (client) => {
    const { isAuthEnabled, users } = await listPermissions(client, undefined, signal);
    const { user, roles = [] } = users.find((one) => one.user === name) ?? {};
    const exists = user !== undefined;
    const { member } = await client.hedged(listMembers, { signal });
    return {
      name,
      isAuthEnabled,
      exists,
      isRoot: roles.some((role) => role.name === ROOT),
      lacksPassword: isPatroni && exists && (await usersWithPassword(member, [name], signal)).length === 0,
      prefixes: roles
        .flatMap(({ permissions }) => permissions)
        .flatMap((one) => (one.canRead && one.canWrite ? (prefixOf(one)?.toString() ?? []) : [])),
    };
  }).catch((error: unknown) => {
    if (!(error instanceof CdktfEtcdError)) throw error;
    printWarning({ message: `cannot check the user and its permissions: ${error.message}` });
    return undefined;
  });
}

function missingAccess(
  { name, isAuthEnabled, exists, isRoot, lacksPassword, prefixes }: FoundUser,
  leaf: LeafPlan,
  needsPassword: boolean,
): { what: string; commands: string[] }[] {
  const grant = `${commandFor("grant", AS_OPERATOR)} ${quoteForShell(name)}`;
  if (!needsPassword) {
    return isRoot ? [] : [{ what: "a user with the role root", commands: [`${grant} --root`] }];
  }
  const access = `--prefix ${quoteForShell(prefixes[0] || "/service/SCOPE/")} --read --write`;
  const hasKeys = isRoot || prefixes.length > 0;
  const keys = hasKeys
    ? []
    : [{ what: "access to its keys (SCOPE is the scope in patroni.yml)", commands: [] }];
  const login = isAuthEnabled ? "" : ` --password-file ${passwordFileOf(leaf.keyFile)}`;
  if (exists && !lacksPassword) {
    return keys.map(({ what }) => ({ what, commands: [`${grant} ${access}${login}`] }));
  }
  if (isRoot) {
    throw new UsageError(`${name} has the role root and no password, so it is not Patroni's user`, {
      remedy: "use a different name",
    });
  }
  const commands = passwordCommands({ name, exists, access }, leaf.keyFile);
  return [{ what: "a user with a password", commands }, ...keys];
}
