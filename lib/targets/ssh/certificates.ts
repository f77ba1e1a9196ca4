/** The certificates on the machines, compared with those in `pki/`. */
import type { X509Certificate } from "node:crypto";
import { readFileSync } from "node:fs";
import { beginOf, endOf, endsSoon, namesOf } from "../../certificates/facts";
import { isPemFile, readPemFile, tlsProblems, type Advice } from "../../certificates/files";
import { certificatesIn } from "../../certificates/pem";
import { MEMBER_CERTIFICATES, pkiLayout } from "../../cluster/pki-layout";
import { quotedCommand } from "../../common/advice";
import { ExternalError, UsageError } from "../../common/errors";
import { PLANES } from "../../pki/plan";
import { lifetimeOf } from "../../pki/profile";
import { refuseOutdatedFolder, type DeployedCertificate } from "../../project/outdated-pki";
import { hashOf, isAcceptedBy, keepsTrust } from "../../project/trust";
import type { MemberCertificates, OpenOptions } from "../target";
import type { Fleet } from "./fleet";
import type { Host } from "./host";
import { wantedTrust } from "./installation";

/** @throws {UsageError} if `pki/` has different CAs from the members, or older certificates */
export function checkPki(fleet: Fleet, options: OpenOptions, command = "this command"): void {
  checkCas(fleet, options, command);
  refuseOutdatedFolder(fleet.cluster, installedCertificates(fleet), options);
}

/** New CAs lock out all clients. So they must come from `pki init`, not from a checkout without `pki/`. */
function checkCas(fleet: Fleet, { allowDowntime = false, onLine }: OpenOptions, command: string): void {
  const { tls } = fleet.cluster;
  if (tls?.pkiFolder === undefined) return;
  const wanted = wantedTrust(fleet.cluster) ?? "";
  const installed = fleet.own.map((host) => fleet.installedOn(host));
  if (
    installed.every(({ trust, data }) => trust === undefined || data !== "kept" || keepsTrust(trust, wanted))
  )
    return;
  const message = `${tls.pkiFolder} does not contain the CAs that the members use`;
  if (allowDowntime && wanted !== "") {
    onLine(`warning: ${message}; all clients will need new certificates`);
    return;
  }
  throw new UsageError(message, {
    remedy: `copy ${tls.pkiFolder} from the computer that last ran ${quotedCommand("up")}, or from your backup\nif it is lost, run \`cdktf-etcd pki init\`, then ${command}${allowDowntime ? "" : " with --allow-downtime"}: all members restart at once, and all clients need new certificates`,
  });
}

/** Without those of machines that have only different CAs, which {@link checkCas} handles. */
function installedCertificates(fleet: Fleet): DeployedCertificate[] {
  const wanted = wantedTrust(fleet.cluster) ?? "";
  return fleet.wanted.flatMap((host) => {
    const { trust, certificates } = fleet.installedOn(host);
    if (trust === undefined || !keepsTrust(trust, wanted)) return [];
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

/** The members are those in the record, under the names that they have there: the definition may have been edited. */
export function memberCertificates(fleet: Fleet, options: OpenOptions): MemberCertificates {
  checkPki(fleet, options, quotedCommand("up"));
  const members = fleet.record.machines.flatMap(({ name, address }) => {
    const host = fleet.hosts.find(({ machine }) => machine.address === address);
    return host !== undefined && fleet.isRecordedMember(host) ? { name, host } : [];
  });
  return {
    members: members.map(({ name }) => name),
    async install() {
      const [installed, problems]: [string[], Advice[]] = [[], []];
      for (const { name, host } of members) {
        try {
          const files = renewedFiles(fleet, host, name);
          if (files.length === 0) continue;
          await host.change(["put_tls", ...files]);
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
 * @returns the arguments of `put_tls` for the certificates that are newer in `pki/`, and differ in nothing else
 * @throws {ExternalError} if the machine cannot be used, or only `up` can replace a certificate that is due
 */
function renewedFiles(fleet: Fleet, host: Host, name: string): string[] {
  const { failure } = host;
  if (failure !== undefined) throw new ExternalError(`${name}: ${failure.message}`, failure);
  const layout = pkiLayout(fleet.cluster.name);
  return MEMBER_CERTIFICATES.flatMap(({ purpose, plane }) => {
    const caFile = layout[`${plane}Ca`].certFile;
    const { certFile, keyFile } = layout[purpose](name);
    const [cert, key] = [readPemFile(certFile), readPemFile(keyFile)];
    const [ours] = isPemFile(cert) ? certificatesIn(cert.content) : [];
    const [theirs] = certificatesIn(Buffer.from(fleet.installedOn(host).certificates[purpose]));
    if (theirs === undefined || ours?.raw.equals(theirs.raw) === true) return [];
    const loaded = fleet.own.flatMap(
      (one) => fleet.installedOn(one).trust?.split(" ")[PLANES.indexOf(plane)] ?? [],
    );
    const isUsable = tlsProblems({ cert, key }).length === 0 && isAcceptedBy(loaded, certFile, caFile);
    if (ours !== undefined && isUsable && isRenewal(ours, theirs, caFile))
      return [
        `${purpose}.crt`,
        readFileSync(certFile, "utf8"),
        `${purpose}.key`,
        readFileSync(keyFile, "utf8"),
      ];
    if (!endsSoon(theirs, new Date())) return [];
    throw new ExternalError(
      `${name}: its ${purpose} certificate is due, but ${certFile} has different names or a different lifetime, or cannot be used`,
      { remedy: `run ${quotedCommand("up")}, which also applies any edits of the definition` },
    );
  });
}

function isRenewal(next: X509Certificate, old: X509Certificate, caFile: string): boolean {
  const endsWithCa = certificatesIn(readFileSync(caFile)).some((ca) => +endOf(ca) === +endOf(next));
  return (
    beginOf(next) >= beginOf(old) &&
    (lifetimeOf(next) === lifetimeOf(old) || endsWithCa) &&
    next.subject === old.subject &&
    namesOf(next).toSorted().join() === namesOf(old).toSorted().join()
  );
}
