import { S3Object } from "@cdktf/provider-aws/lib/s3-object";
import type { Precondition } from "cdktf";
import type { Construct } from "constructs";
import type { AwsCluster } from "../../cluster/cluster";
import { MEMBER_CERTIFICATES, memberTlsFiles, pkiLayout, type TlsFile } from "../../cluster/pki-layout";
import { pkiAdvice } from "../../pki/advice";
import { validatePki } from "../../pki/validate";
import { projectFolder } from "../cli-command";
import { addLocal, hclString, escapeTemplate, addExpressionLocal, addListLocal } from "../hcl-string";
import { lacksLocalKey, isPlanned, NOT_FOUND, plannedFiles, tlsObjectId } from "../resources/bucket-objects";

const NO_DIGEST = '"none"';

function digestOf(scope: Construct, ...files: readonly string[]): string {
  const contents = files.map((file) => `file(${hclString(`${projectFolder(scope)}/${file}`)})`);
  // Git on Windows changes line ends.
  return `try(substr(sha256(replace(join("", [${contents.join(", ")}]), "\\r", "")), 0, 12), ${NO_DIGEST})`;
}

/**
 * Returns a Terraform expression for a hash of the cluster's CA certificates, or `"none"` if `cdktf-etcd pki` does not
 * manage them. The hash is used to find members that still trust old CAs, because etcd reads CA files only at startup.
 */
export function caDigest(scope: Construct, cluster: AwsCluster): string {
  const { clientCa, peerCa } = pkiLayout(cluster);
  return cluster.tls?.pkiFolder === undefined
    ? NO_DIGEST
    : digestOf(scope, clientCa.certFile, peerCa.certFile);
}

/**
 * Adds preconditions that fail the Terraform plan if certificates from `cdktf-etcd pki` are missing or unusable, e.g.
 * expired. The preconditions report all problems at once, and do not block `destroy`.
 *
 * @param members the members' constructs, by name. Each contains the member's S3 objects.
 * @param deployedCaDigests Terraform expression for a list of hashes of the CA certificates that the EC2 instances were
 *   launched with
 */
export function addCertificateCheck(
  scope: Construct,
  cluster: AwsCluster,
  members: ReadonlyMap<string, Construct>,
  deployedCaDigests: string,
): void {
  const { name, tls } = cluster;
  const [first] = members.values();
  if (first === undefined || tls?.pkiFolder === undefined) return;

  /**
   * Returns a precondition that fails the plan with `message` if any of the Terraform `expressions` reports a problem.
   * Each expression evaluates to a problem's text, or to an empty string.
   */
  const addCheck = (
    id: string,
    expressions: readonly string[],
    message: (found: string) => string,
  ): Precondition[] => {
    if (expressions.length === 0) return [];
    const found = addExpressionLocal(
      scope,
      id,
      `distinct(compact(${addListLocal(scope, `${id}_per_file`, expressions)}))`,
    );
    const paragraphs = addLocal(scope, `${id}_message`, message(`\${join("\\n", ${found})}`).split("\n\n"));
    return [{ condition: `\${length(${found}) == 0}`, errorMessage: `\${join("\\n\\n", ${paragraphs})}` }];
  };

  // The plan itself looks for the files, so that a stack can be synthesized before they exist, or on another machine.
  // Terraform cannot parse certificates, so `validatePki` finds expired and unsuitable ones at synthesis.
  const { missing, missingKeys } = addFileChecks(scope, cluster, members);
  const mismatchedCaFiles = [addCaComparison(scope, cluster, deployedCaDigests)];
  // A real run would have fixed these issues.
  const issues = plannedFiles(scope).length > 0 ? [] : validatePki(cluster);
  const unusable = issues.filter(({ kind }) => kind !== "missing");

  const restore = `copy ${tls.pkiFolder} from the machine that deployed ${name}, or from a backup`;
  const precondition = [
    ...addCheck(
      "missing_certificates",
      missing,
      (files) =>
        `Certificates of ${name} not found:\n${files}\n\nTo create them, ${pkiAdvice(cluster).init}. If ${name} is already deployed, ${restore}.`,
    ),
    ...addCheck(
      "mismatched_ca_files",
      mismatchedCaFiles,
      (files) =>
        `${name} was deployed with a different CA than the one in this project:\n${files}\n\nMembers do not trust certificates of another CA. To get the right one, ${restore}. If it is lost, or to replace the CA, see docs/certificates.md of cdktf-etcd.`,
    ),
    ...addCheck(
      "missing_private_keys",
      missingKeys,
      (files) =>
        `This deploy has to upload private keys that cdktf synth did not find:\n${files}\n\nTo get them, ${restore}. Then run cdktf synth again.`,
    ),
    ...addCheck(
      "unusable_certificates",
      unusable.map(({ message, remedy }) => hclString(escapeTemplate(`  ${message}\n    ${remedy}`))),
      (texts) =>
        `${name} cannot run with these certificates:\n${texts}\n\nFix them, then run cdktf synth again.`,
    ),
  ];

  // An object that all deployed clusters have, so that their plan stays empty, and that the conditions do not refer to.
  // Preconditions of an output would also fail `destroy`.
  objectOf(first, "data_volume").lifecycle = { precondition };
}

/**
 * Adds Terraform locals that check whether the deployed members trust the same CAs as the local `pki/` folder.
 *
 * @returns a Terraform expression: `""` if the CAs match, or else the paths of the CA files, for an error message
 */
function addCaComparison(scope: Construct, cluster: AwsCluster, deployedCaDigests: string): string {
  const { clientCa, peerCa, previousCasFile } = pkiLayout(cluster);
  // The CAs from the previous step of a CA rotation also count as a match.
  // Each step of a rotation only works with members that have the step before it.
  const present = addExpressionLocal(scope, "ca_digest_in_project", caDigest(scope, cluster));
  const previous = addExpressionLocal(scope, "ca_digest_before_rotation", digestOf(scope, previousCasFile));

  const difference = `setsubtract(${deployedCaDigests}, [${present}, ${previous}])`;
  const unknown = addExpressionLocal(scope, "ca_digests_only_on_instances", difference);
  return `${present} == ${NO_DIGEST} || length(${unknown}) == 0 ? "" : "  ${clientCa.certFile}\\n  ${peerCa.certFile}"`;
}

/**
 * Returns Terraform expressions that detect missing TLS files, and adds the locals that they use. Each expression
 * evaluates to a file's path if that file is missing, or else to `""`.
 *
 * @returns two lists: `missing` checks certificates, and `missingKeys` checks private keys that the deploy must upload
 */
function addFileChecks(scope: Construct, cluster: AwsCluster, members: ReadonlyMap<string, Construct>) {
  const path = (file: string): string => hclString(`${projectFolder(scope)}/${file}`);
  const fileIf = (condition: string, file: string): string => `${condition} ? "  ${file}" : ""`;

  const missing: string[] = [];
  const missingKeys: string[] = [];
  for (const [memberName, member] of members) {
    const files = memberTlsFiles(cluster, memberName);
    // If Terraform ignores changes of an object, the planned hash is that of the deployed file.
    const plannedHash = (name: TlsFile): string => {
      const { terraformResourceType, friendlyUniqueId } = objectOf(member, tlsObjectId(name));
      return `${terraformResourceType}.${friendlyUniqueId}.source_hash`;
    };
    const isDifferent = (name: TlsFile): string =>
      `try(filesha256(${path(files[name])}), ${plannedHash(name)}) != ${plannedHash(name)}`;

    for (const { purpose, plane } of MEMBER_CERTIFICATES) {
      const ca = `${plane}-ca.crt` as const;
      const certificate = `${purpose}.crt` as const;
      const key = `${purpose}.key` as const;
      if (isPlanned(scope, files[certificate])) continue;

      const hasCertificate = `fileexists(${path(files[certificate])})`;
      missing.push(fileIf(`!fileexists(${path(files[ca])})`, files[ca]));
      missing.push(fileIf(`!${hasCertificate}`, files[certificate]));

      if (!lacksLocalKey(scope, files[key])) continue;
      const isChanged = addExpressionLocal(
        member,
        `${tlsObjectId(certificate)}_changed`,
        isDifferent(certificate),
      );
      const isNotUploaded = `${plannedHash(key)} == "${NOT_FOUND}"`;
      const isNeeded = addExpressionLocal(
        member,
        `${tlsObjectId(key)}_needed`,
        `${isNotUploaded} || ${isChanged}`,
      );
      missingKeys.push(fileIf(`${hasCertificate} && ${isNeeded}`, files[key]));
    }
  }
  return { missing: [...new Set(missing)], missingKeys };
}

function objectOf(member: Construct, id: string): S3Object {
  const object = member.node.findChild(id);
  if (!(object instanceof S3Object)) {
    throw new TypeError(`${object.node.path} is not an object in the bucket`);
  }
  return object;
}
