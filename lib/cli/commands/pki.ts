import { isAuthEnabled, ROOT } from "../../access/users";
import { parseDays } from "../../cluster/units";
import { quotedCommand } from "../../common/advice";
import { renderColumns } from "../../common/columns";
import { ExternalError, UsageError } from "../../common/errors";
import { joinAnd } from "../../common/messages";
import { printLine, printNotice, printWarning } from "../../common/print";
import { formatDay } from "../../common/time";
import { withMembers } from "../../connection/connect";
import type { UpOptions } from "../../operations/up";
import { reasons } from "../../pki/examine";
import { listCertificates, type ListedCertificate } from "../../pki/inventory";
import { ensurePki, issueCertificates, renewCertificates, type PkiStep } from "../../pki/issue";
import { pkiWarnings } from "../../pki/validate";
import { loadForPki, requirePkiFolder } from "../../project/certificates";
import { explicitDefinition, ignoreOwnError, type DefinitionOptions } from "../../project/definition-file";
import { oneOf } from "../../project/options";
import { EXPIRES_SOON_MS } from "../../x509/facts";
import { repeated, type CliCommand } from "../common-options";
import { EXIT, type ExitCode } from "../exit-codes";
import { terminalIo, type ConfirmOptions } from "../output/confirm-plan";
import { warnAboutDisabledAuth } from "../output/disabled-auth";

/** Declares the commands that create, list and renew certificates. */
export function declare(program: CliCommand): void {
  const pki = program
    .command("pki")
    .description("Create, list and renew the certificates in pki/")
    .helpCommand(false)
    .examples(
      ["pki init", "pki list", "pki issue --client my-app", "pki renew --within 60d"],
      "\nA cluster on AWS or over SSH uses pki/NAME, and a local one pki/NAME.local. Git ignores the private keys.\n",
    );
  const command = (usage: string, description: string, examples: readonly string[]): CliCommand =>
    pki.command(usage).description(description).examples(examples).commonOptions("cluster", "stack");

  command(
    "init",
    "Create all missing certificates: two CAs, and those of the members, the operator and the clients",
    ["pki init", "pki init --cluster examples/single.yaml", "pki init --stack cdktf.out/stacks/platform"],
  ).runs((signal, options: DefinitionOptions) => init(options, signal));

  command("issue [member...]", "Create certificates for members or applications", [
    "pki issue etcd-0",
    "pki issue --client my-app --client backup",
    "pki issue --client patroni --no-common-name",
  ])
    .option(
      "--client <name>",
      "create a client certificate for the etcd user NAME; can be repeated",
      repeated,
    )
    .option(
      "--no-common-name",
      "for clients of the HTTP gateway, which log in with a password; checks the members first",
    )
    .runs((signal, members: string[], options: IssueOptions) => issue(members, options, signal));

  command("list", "List all certificates and when they expire", ["pki list", "pki list --output json"])
    .option("-o, --output <format>", "table or json", "table")
    .runs((_, options: ListOptions) => list(options));

  command(
    "renew [name...]",
    "Renew certificates that expire soon, or those of the named members and applications; not CAs",
    ["pki renew", "pki renew etcd-0 operator", "pki renew --within 60d", "pki renew --all"],
  )
    .option(
      "--within <duration>",
      "renew certificates that expire within this time, e.g. 60d or 12h (default: a third of their life, at most 30d)",
    )
    .option("--all", "renew all certificates except the CAs")
    .runs((signal, names: string[], options: RenewOptions) => renew(names, options, signal));

  command("rotate-ca", "Replace both CAs of a running cluster in three steps; each run deploys one step", [
    "pki rotate-ca",
  ])
    .commonOptions("timeout", "user", "allowDowntime")
    .option("-y, --yes", "start and deploy the step without asking for confirmation")
    .commonOptions("verbose", "noLock")
    .runs((signal, options: UpOptions & ConfirmOptions) => rotateCa(options, signal));
}

async function rotateCa(options: UpOptions & ConfirmOptions, signal: AbortSignal): Promise<ExitCode> {
  const operation = await import("../../operations/rotate-ca.js");
  const { printVerification, showWait } = await import("../output/verification.js");
  const { step, verification, next } = await operation.rotateCa(options, {
    ...terminalIo(options, signal),
    showWait,
  });
  const exitCode = verification === undefined ? EXIT.ok : printVerification(verification);
  if (next !== undefined) printLine(`step ${step} of 3 is done\nnext: ${next}`);
  return exitCode;
}

async function init(options: DefinitionOptions, signal: AbortSignal): Promise<void> {
  const cluster = await loadForPki(options, printLine);
  const steps = await ensurePki(cluster, { onStep: printStep, signal });
  const clients = cluster.stack?.clients ?? [];
  if (clients.length > 0) await issueCertificates(cluster, { clients }, { onStep: printStep, signal });

  const newCas = steps.filter(({ kind, certFile }) => kind === "created" && certFile.endsWith("-ca.crt"));
  if (newCas.length > 0) {
    const keys = joinAnd(newCas.map(({ certFile }) => certFile.replace(/\.crt$/, ".key")));
    printLine(
      `Back up ${keys} in a safe place. They are only needed to create certificates, and cannot be recreated.`,
    );
  }
  pkiWarnings(cluster).forEach(printWarning);

  const { refuseClientProblems, wantedClients } = await import("../../users/wanted-clients.js");
  refuseClientProblems(
    wantedClients(cluster).flatMap(({ name, problem }) => (problem ? { name, ...problem } : [])),
  );
}

interface IssueOptions extends DefinitionOptions {
  readonly client?: readonly string[] | undefined;
  readonly commonName: boolean;
}

async function issue(members: readonly string[], options: IssueOptions, signal: AbortSignal): Promise<void> {
  const cluster = await loadForPki(options, printLine);
  const clients = options.client ?? [];
  if (members.length === 0 && clients.length === 0) {
    throw new UsageError("no members or clients given", {
      remedy: `add MEMBER or --client NAME; for all certificates of the cluster, run ${quotedCommand("pki init")}`,
    });
  }
  requirePkiFolder(cluster);

  const selected = explicitDefinition(options);
  const io = { ...terminalIo({}, signal), onStep: printStep };
  if (options.commonName) await issueCertificates(cluster, { members, clients }, io);
  else {
    if (members.length > 0) throw new UsageError("--no-common-name is only for --client, not for members");
    const { issueWithoutCommonName } = await import("../../operations/auth/gateway-clients.js");
    await issueWithoutCommonName(cluster, clients, selected, io);
  }

  pkiWarnings(cluster).forEach(printWarning);
  if (clients.some((name) => name !== "operator" && name !== ROOT)) await warnWithoutAuth(selected, signal);
}

/** Warns if the cluster runs without authentication, so that a new client certificate gives access to all keys. */
async function warnWithoutAuth(options: DefinitionOptions, signal: AbortSignal): Promise<void> {
  await withMembers(options, signal, async (client, connection) => {
    const { value: isEnabled } = await client.hedged(isAuthEnabled, { signal });
    if (!isEnabled) warnAboutDisabledAuth(connection, options);
  }).catch(ignoreOwnError);
  signal.throwIfAborted();
}

interface ListOptions extends DefinitionOptions {
  readonly output: string;
}

async function list(options: ListOptions): Promise<void> {
  const format = oneOf("--output", options.output, ["table", "json"]);
  const cluster = await loadForPki(options, format === "json" ? printNotice : printLine);
  requirePkiFolder(cluster);
  const listed = listCertificates(cluster);
  printLine(format === "json" ? renderJson(cluster.name, listed) : renderTable(listed));
  pkiWarnings(cluster).forEach(printWarning);
}

interface RenewOptions extends DefinitionOptions {
  readonly within?: string | undefined;
  readonly all?: boolean | undefined;
}

async function renew(names: readonly string[], options: RenewOptions, signal: AbortSignal): Promise<void> {
  const { all = false, within } = options;
  if (all && names.length > 0) {
    throw new UsageError(`--all cannot be combined with names (${names.join(", ")})`);
  }
  const withinMs = within === undefined ? undefined : parseWithin(within);
  const cluster = await loadForPki(options, printLine);
  requirePkiFolder(cluster);

  const expiring = authoritiesExpiringWithin(withinMs ?? EXPIRES_SOON_MS, listCertificates(cluster));
  // Certificates end with their CA, so a cron job must not succeed.
  const mustFail = names.length === 0 && expiring.length > 0;
  const problem = `${joinAnd(expiring.map(({ message }) => message))}; a certificate cannot outlast its CA`;
  if (mustFail && expiring.some(({ isExpired }) => isExpired)) {
    throw new ExternalError(problem, {
      remedy: `run ${quotedCommand("pki rotate-ca --allow-downtime")}: it replaces both CAs and all certificates, and keeps the data`,
    });
  }

  const steps = await renewCertificates(cluster, { names, all, withinMs }, { onStep: printStep, signal });
  if (mustFail) {
    throw new ExternalError(problem, {
      remedy: `replace the CAs before then: run ${quotedCommand("pki rotate-ca")}`,
    });
  }

  const when = within === undefined ? "soon" : `within ${within}`;
  if (steps.length === 0) printLine(`nothing to renew: no certificate expires ${when}`);
  pkiWarnings(cluster).forEach(printWarning);
}

function authoritiesExpiringWithin(withinMs: number, listed: readonly ListedCertificate[]) {
  return listed.flatMap(({ purpose, certFile, certificate }) => {
    if (!purpose.endsWith("CA") || certificate === undefined) return [];
    const leftMs = certificate.notAfter.getTime() - Date.now();
    const isExpiring = leftMs <= withinMs;
    if (!isExpiring) return [];

    const isExpired = leftMs < 0;
    const expires = isExpired ? "expired" : "expires";
    return { isExpired, message: `${certFile} ${expires} on ${formatDay(certificate.notAfter)}` };
  });
}

const STEPS: Readonly<Record<PkiStep["kind"], string>> = {
  created: "created",
  kept: "unchanged",
  reissued: "renewed",
  restricted: "restricted access to the key of",
};

function printStep({ kind, certFile, reason, endsAt }: PkiStep): void {
  const why = reason === undefined ? "" : `: ${reason}`;
  printLine(`${STEPS[kind]} ${certFile}, valid until ${formatDay(endsAt)}${why}`);
}

function parseWithin(text: string): number {
  const parsed = parseDays(text);
  if (parsed.ok) return parsed.value;
  throw new UsageError(`--within ${parsed.message}`);
}

function renderTable(listed: readonly ListedCertificate[]): string {
  const rows = listed.map((entry) => {
    const { owner, purpose, certFile, certificate } = entry;
    const expires =
      certificate === undefined ? ["", ""] : [formatDay(certificate.notAfter), String(certificate.daysLeft)];
    return [owner, purpose, certFile, ...expires, statusOf(entry)];
  });
  return renderColumns(["OWNER", "PURPOSE", "FILE", "EXPIRES", "DAYS LEFT", "STATUS"], rows);
}

function statusOf({ problems, certificate, certFile, hasKey }: ListedCertificate): string {
  if (problems.length > 0) return reasons(certFile, problems);
  const status = certificate?.expiresSoon === true ? "expires soon" : "valid";
  return hasKey ? status : `${status}, key not on this machine`;
}

/**
 * Formats the certificates as JSON. Unknown values are `null`. `schemaVersion` increases when a field is removed or
 * changes its meaning.
 */
function renderJson(cluster: string, listed: readonly ListedCertificate[]): string {
  const certificates = listed.map(({ certificate, problems, ...known }) => ({
    ...known,
    issuer: certificate?.issuer ?? null,
    names: certificate?.names ?? null,
    serialNumber: certificate?.serialNumber ?? null,
    notBefore: certificate?.notBefore.toISOString() ?? null,
    notAfter: certificate?.notAfter.toISOString() ?? null,
    daysLeft: certificate?.daysLeft ?? null,
    endsSoon: certificate?.expiresSoon ?? null,
    endsWithCa: certificate?.endsWithCa ?? null,
    problems: problems.map(({ message }) => message),
  }));
  return JSON.stringify({ schemaVersion: 1, cluster, certificates }, null, 2);
}
