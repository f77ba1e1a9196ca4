/** The certificates on the machines, compared with those in `pki/`. */
import type { X509Certificate } from "node:crypto";
import { readFileSync } from "node:fs";
import { basename } from "node:path";
import { failureTolerance, tlsFilesOf } from "../../cluster/cluster";
import { MACHINE_TLS_FOLDER, MEMBER_CERTIFICATES, pkiLayout } from "../../cluster/pki-layout";
import { quotedCommand } from "../../common/advice";
import { ExternalError, UsageError, type Diagnostic } from "../../common/errors";
import { joinAnd } from "../../common/messages";
import type { Progress } from "../../common/print";
import { MAX_INPUT_BYTES } from "../../common/read-input";
import { UPDATE_PKI } from "../../pki/advice";
import { PLANES } from "../../pki/plan";
import { refuseOutdatedFolder, type DeployedCertificate } from "../../project/outdated-pki";
import { hashOf, isAcceptedBy, keepsTrust } from "../../project/trust";
import type { MemberFiles } from "../../users/own-certificates";
import { validFrom, expiresAt, expiresSoon, lifetimeOf, namesOf } from "../../x509/facts";
import { isPemFile, readPemFile, tlsProblems } from "../../x509/files";
import { certificatesIn } from "../../x509/pem";
import type { MemberCertificates, OpenOptions } from "../target";
import { OPEN_CONFIG } from "./config-folder";
import type { Fleet } from "./fleet";
import type { Host } from "./host";
import { hasFile, wantedTrust } from "./installation";

/**
 * Checks that the local `pki/` folder is up to date with the certificates on the members' machines.
 *
 * @throws {UsageError} if `pki/` has different CAs from the members, or older certificates
 */
export function checkPki(fleet: Fleet, options: OpenOptions, io: Progress, command = "this command"): void {
  // This comes first, because neither `pki init` nor --allow-downtime helps with an outdated folder.
  refuseOutdatedFolder(fleet.cluster, installedCertificates(fleet));
  checkCas(fleet, options, io, command);
}

/**
 * Checks that the local `pki/` folder has the CAs that the deployed members trust, because deploying new CAs would lock
 * out all clients.
 *
 * @throws {UsageError} if the CA files are missing, or if they differ and `allowDowntime` is not set
 */
function checkCas(
  fleet: Fleet,
  { allowDowntime = false }: OpenOptions,
  { onLine }: Progress,
  command: string,
): void {
  const { tls } = fleet.cluster;
  if (tls?.pkiFolder === undefined) return;

  const wanted = wantedTrust(fleet.cluster) ?? "";
  const withData = fleet.own.map((host) => fleet.installedOn(host)).filter(({ data }) => data === "kept");
  if (withData.every(({ trust }) => trust === undefined || keepsTrust(trust, wanted))) return;

  const message = `${tls.pkiFolder} does not contain the CAs that the members use`;
  // New CAs must come from an explicit `pki init`, not from running `up` in a checkout without `pki/`.
  if (allowDowntime && wanted !== "") {
    onLine(`warning: ${message}; all clients will need new certificates`);
    return;
  }

  const retry = allowDowntime ? command : `${command} with --allow-downtime`;
  throw new UsageError(message, {
    remedy: `${UPDATE_PKI}\nor copy ${tls.pkiFolder} from your backup\nif it is lost, run ${quotedCommand("pki init")}, then ${retry}: all members restart at once, and all clients need new certificates`,
  });
}

/**
 * Returns the member certificates that were installed from `pki/` on the cluster's reachable machines. This includes
 * members that are stopped, have lost their data, or are not in the definition.
 */
function installedCertificates(fleet: Fleet): DeployedCertificate[] {
  const wanted = wantedTrust(fleet.cluster) ?? "";
  return fleet.own.flatMap((host) => {
    const { trust, certificates } = fleet.installedOn(host);
    if (trust === undefined) return [];

    const hasOtherCa = trust.split(/[ ,]/).some((hash) => !wanted.includes(hash));
    const trusts = (ca: X509Certificate): boolean => trust.includes(hashOf(ca));
    return MEMBER_CERTIFICATES.flatMap(({ purpose }) => {
      const [certificate] = certificatesIn(Buffer.from(certificates[purpose]));
      return certificate === undefined
        ? []
        : { member: host.machine.name, purpose, certificate, hasOtherCa, trusts };
    });
  });
}

/** Returns the user's own certificates and CAs on each machine that can be reached. */
export function readOwnFiles({ cluster: { tls }, wanted }: Fleet): Promise<MemberFiles[]> {
  if (tls === undefined) return Promise.resolve([]);

  const read = async (host: Host): Promise<MemberFiles> => {
    const { name } = host.machine;
    const { certFile, caFile } = tlsFilesOf(tls.client, name);
    const facts = await host.run([
      ["report_certificates", "certificate", certFile, MAX_INPUT_BYTES],
      ["report_certificates", "clientCa", caFile, MAX_INPUT_BYTES],
      ["report_certificates", "peerCa", tlsFilesOf(tls.peer, name).caFile, MAX_INPUT_BYTES],
    ]);
    const file = (fact: string): Buffer => Buffer.from(facts[fact] ?? "", "base64");
    return { name, certificate: file("certificate"), clientCa: file("clientCa"), peerCa: file("peerCa") };
  };
  return Promise.all(wanted.filter(({ failure }) => failure === undefined).map(read));
}

export type Pair = ReturnType<typeof changedPairs>[number];

/**
 * Returns the certificate/key pairs of member `name` that differ between the local `pki/` folder and its machine,
 * `host`. A returned pair has `isUsable: true` if its local files are valid and all `members` trust its CA.
 *
 * @param members the machines of the cluster's members
 */
export function changedPairs(fleet: Fleet, host: Host, name: string, members: readonly Host[]) {
  const layout = pkiLayout(fleet.cluster);
  return MEMBER_CERTIFICATES.flatMap(({ purpose, plane }) => {
    const caFile = layout[`${plane}Ca`].certFile;
    const { certFile, keyFile } = layout[purpose](name);
    const cert = readPemFile(certFile);
    const key = readPemFile(keyFile);
    const files = [cert, key]
      .filter(isPemFile)
      .map(({ path, content }) => [basename(path), String(content)] as const);

    const isSame = files.every(([file, text]) =>
      hasFile(fleet.installedOn(host), `${MACHINE_TLS_FOLDER}/${file}`, text),
    );
    if (isPemFile(cert) && isSame) return [];

    const loaded = members.map(
      (member) => fleet.installedOn(member).trust?.split(" ")[PLANES.indexOf(plane)] ?? "",
    );
    const isUsable = tlsProblems({ cert, key }).length === 0 && isAcceptedBy(loaded, certFile, caFile);
    return { purpose, certFile, caFile, files, isUsable };
  });
}

/** Writes certificates and their keys to a machine. This needs no restart, and changes no CA files. */
export const installPairs = (host: Host, pairs: readonly Pair[]): Promise<unknown> =>
  host.change(["put_tls", ...pairs.flatMap(({ files }) => files.flat())]);

/**
 * Returns the deployed members' names, and a function that installs their renewed certificates over SSH.
 *
 * @throws {UsageError} if the local `pki/` folder is outdated
 * @throws {ExternalError} if users other than root can write to `/etc/etcd` on a member's machine
 */
export function memberCertificates(fleet: Fleet, options: OpenOptions, io: Progress): MemberCertificates {
  checkPki(fleet, options, io, quotedCommand("up"));
  // The saved member list is used, because the definition may have been edited.
  const members = fleet.record.machines.flatMap(({ name, address }) => {
    const host = fleet.hosts.find(({ machine }) => machine.address === address);
    return host !== undefined && fleet.isRecordedMember(host) ? { name, host } : [];
  });

  const open = members.filter(({ host }) => fleet.withOpenConfig.includes(host)).map(({ name }) => name);
  if (open.length > 0) {
    throw new ExternalError(`${OPEN_CONFIG.message} on ${joinAnd(open)}`, { remedy: OPEN_CONFIG.remedy });
  }

  return {
    members: members.map(({ name }) => name),
    async install() {
      const installed: string[] = [];
      const problems: Diagnostic[] = [];
      for (const { name, host } of members) {
        try {
          const pairs = renewedPairs(fleet, host, name);
          if (pairs.length === 0) continue;
          await installPairs(host, pairs);
          installed.push(name);
        } catch (error) {
          if (!(error instanceof ExternalError)) throw error;
          problems.push({ message: error.message, remedy: error.remedy ?? "" });
        }
      }
      return { installed, problems };
    },
  };
}

/**
 * Returns a member's certificates and keys that were renewed in the local `pki/` folder, but are not yet installed on
 * its machine. A certificate with changed SANs, for example, does not count as renewed.
 *
 * @throws {ExternalError} if SSH or sudo fails on the machine
 * @throws {ExternalError} if an installed certificate expires soon, and its replacement is not a valid renewal
 */
function renewedPairs(fleet: Fleet, host: Host, name: string): Pair[] {
  const { failure } = host;
  if (failure !== undefined) throw new ExternalError(`${name}: ${failure.message}`, failure);

  const members = fleet.own.filter((member) => fleet.installedOn(member).trust !== undefined);
  return changedPairs(fleet, host, name, members).filter(({ purpose, certFile, caFile, isUsable }) => {
    const [ours] = isUsable ? certificatesIn(readFileSync(certFile)) : [];
    const [theirs] = certificatesIn(Buffer.from(fleet.installedOn(host).certificates[purpose]));
    if (theirs === undefined) return false;
    // A renewal has the same names, and either has the same lifetime or expires with its CA.
    if (ours !== undefined && isRenewal(ours, theirs, caFile)) return true;
    if (!expiresSoon(theirs, new Date())) return false;

    throw new ExternalError(
      `${name}: its ${purpose} certificate is due, but ${certFile} has different names or a different lifetime, or cannot be used`,
      { remedy: `run ${quotedCommand("up")}, which also applies any edits of the definition` },
    );
  });
}

function isRenewal(next: X509Certificate, old: X509Certificate, caFile: string): boolean {
  const endsWithCa = certificatesIn(readFileSync(caFile)).some((ca) => +expiresAt(ca) === +expiresAt(next));
  return (
    validFrom(next) >= validFrom(old) &&
    (lifetimeOf(next) === lifetimeOf(old) || endsWithCa) &&
    next.subject === old.subject &&
    namesOf(next).toSorted().join() === namesOf(old).toSorted().join()
  );
}

/**
 * Warns that the TLS private keys on machines that could not be cleaned up still give access to the cluster. Their
 * certificates are not revoked, so etcd accepts them until they expire.
 */
export function warnAboutKeys(fleet: Fleet, lost: readonly Host[], { onLine }: Progress): void {
  const { tls, members } = fleet.cluster;
  if (tls === undefined || lost.length === 0) return;

  for (const { name, address } of lost.map(({ machine }) => machine)) {
    const isMember = members.some((member) => member.name === name);
    // etcd cannot distinguish a member's old certificate from its new one, so the old key keeps the member's role.
    const role = isMember ? " (with authentication, the role root)" : "";
    onLine(
      `warning: the key of the old machine of ${name} (${address}) keeps its access${role} until its certificate expires`,
    );
  }

  const flag = failureTolerance(members.length) === 0 ? " --allow-downtime" : "";
  const remedy =
    tls.pkiFolder === undefined
      ? "replace your CAs in three steps: see docs/certificates.md#replace-your-own-cas"
      : `run ${quotedCommand(`pki rotate-ca${flag}`)} three times`;
  onLine(`  if a machine or its disk may be in the wrong hands, ${remedy}`);
}
