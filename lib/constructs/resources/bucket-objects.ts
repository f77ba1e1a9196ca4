import type { S3Object } from "@cdktf/provider-aws/lib/s3-object";
import { TerraformIterator, TerraformStack, Token, type Postcondition } from "cdktf";
import type { Construct } from "constructs";
import { existsSync, mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import {
  dataVolumeKey,
  memberPrefix,
  PROGRAM_PREFIX,
  TARBALL_FOLDER,
  TARBALL_VARIABLE,
  tarballKey,
  tarballRequest,
} from "../../cluster/bucket";
import type { AwsCluster, AwsMember } from "../../cluster/cluster";
import { MEMBER_TLS_FILES, memberTlsFiles, type TlsFile } from "../../cluster/pki-layout";
import { programs } from "../../rendering/programs";
import { cliCommand, projectFolder } from "../cli-command";
import { afterSynthesis } from "../etcd-stack";
import { addLocal, hclString, addExpressionLocal } from "../hcl-string";
import { TerraformData } from "../terraform-data";
import { addBucketObject, type Storage } from "./bucket";

/**
 * Subfolder of the synthesized stack from which Terraform uploads the members' scripts and systemd units to S3. All
 * clusters of a stack share it.
 */
const PROGRAM_ASSETS = "assets/programs";

const CA_FILES: readonly TlsFile[] = ["client-ca.crt", "peer-ca.crt"];

/** Placeholder for the `source_hash` of an S3 object whose local file is missing. */
export const NOT_FOUND = "not found";

/** Placeholder for the `source_hash` of a certificate or key that is not issued yet, because this is a dry run. */
const NOT_ISSUED = "not issued yet";

// The Terraform plan shows these certificates and their private keys as new, instead of failing on missing files.
/** CDKTF context key for the list of certificate files that are missing because a dry run does not create them. */
export const PLANNED_FILES = "cdktf-etcd:plannedFiles";

export const plannedFiles = (scope: Construct): readonly string[] =>
  (scope.node.tryGetContext(PLANNED_FILES) as readonly string[] | undefined) ?? [];

export const isPlanned = (scope: Construct, file: string): boolean =>
  plannedFiles(scope).includes(file.replace(/\.key$/, ".crt"));

/** Adds a member's own S3 objects: the ID of its data volume, and any certificates and keys from `cdktf-etcd pki`. */
export function addMemberObjects(
  scope: Construct,
  cluster: AwsCluster,
  member: AwsMember,
  { storage, dataVolumeId }: { storage: Storage; dataVolumeId: string },
): S3Object[] {
  const dataVolume = addBucketObject(scope, "data_volume", storage, {
    key: dataVolumeKey(member),
    content: dataVolumeId,
  });
  if (cluster.tls?.pkiFolder === undefined) return [dataVolume];
  const files = memberTlsFiles(cluster, member.name);
  // Each has its own block, because `ignore_changes` applies to all instances of a block.
  const certificates = MEMBER_TLS_FILES.filter((name) => !CA_FILES.includes(name)).map((name) =>
    addTlsObject(scope, tlsObjectId(name), storage, {
      key: `${memberPrefix(member)}${name}`,
      file: files[name],
      lacksLocalKey: lacksLocalKey(scope, files[name]),
    }),
  );
  return [...certificates, dataVolume];
}

/** Adds S3 objects with each member's copy of the CA certificates, if they are from `cdktf-etcd pki`. */
export function addCaObjects(scope: Construct, cluster: AwsCluster, storage: Storage): S3Object[] {
  if (cluster.tls?.pkiFolder === undefined) return [];
  const files = cluster.members.flatMap((member) =>
    CA_FILES.map((name) => ({
      key: `${memberPrefix(member)}${name}`,
      file: memberTlsFiles(cluster, member.name)[name],
    })),
  );
  const sources = files.map(({ key, file }) => [key, `${projectFolder(scope)}/${file}`]);
  const objects = addBucketObject(scope, "ca_certificates", storage, {
    forEach: eachOf(addLocal(scope, "ca_certificate_files", Object.fromEntries(sources))),
    key: `\${each.key}`,
    source: `\${each.value}`,
    sourceHash: files.some(({ file }) => isPlanned(scope, file)) ? NOT_ISSUED : hashOf("each.value"),
  });
  return [objects];
}

const eachOf = (expression: string): TerraformIterator =>
  TerraformIterator.fromMap(Token.asStringMap(`\${${expression}}`));

/**
 * Returns a Terraform template for a file's SHA-256, or for {@link NOT_FOUND} if the file is missing. Terraform reads
 * the file itself, so that private keys stay out of the synthesized JSON and the state.
 */
const hashOf = (pathExpression: string): string => `\${try(filesha256(${pathExpression}), "${NOT_FOUND}")}`;

interface TlsObject {
  readonly key: string;
  /** Path of the certificate or private key to upload, relative to the project's folder. */
  readonly file: string;
  /** Whether the certificate's private key is missing locally. If so, Terraform does not update the S3 object. */
  readonly lacksLocalKey: boolean;
  /** Terraform postconditions for the S3 object that holds this certificate or key. @default [] */
  readonly postcondition?: Postcondition[];
}

/** Adds a certificate or a private key to the bucket. */
export function addTlsObject(
  scope: Construct,
  id: string,
  storage: Storage,
  { key, file, lacksLocalKey, postcondition }: TlsObject,
): S3Object {
  const source = `${projectFolder(scope)}/${file}`;
  const lifecycle = {
    // If a member's certificate has to be replaced without its key, the plan fails: see certificate-check.ts.
    ...(lacksLocalKey ? { ignoreChanges: ["source_hash"] } : {}),
    ...(postcondition === undefined ? {} : { postcondition }),
  };
  return addBucketObject(scope, id, storage, {
    key,
    source,
    sourceHash: isPlanned(scope, file) ? NOT_ISSUED : hashOf(hclString(source)),
    ...(Object.keys(lifecycle).length === 0 ? {} : { lifecycle }),
  });
}

/**
 * Whether a certificate's private key file is missing on this machine. In a dry run, false for a key that a real run
 * would have created. `file` is the path of either the certificate or the key.
 */
export function lacksLocalKey(scope: Construct, file: string): boolean {
  const keyFile = file.replace(/\.crt$/, ".key");
  return !existsSync(keyFile) && !isPlanned(scope, keyFile);
}

/** Returns the construct ID of the S3 object for a member's TLS file, e.g. `peer_crt` for `peer.crt`. */
export function tlsObjectId(name: TlsFile): string {
  return name.replace(/\W/g, "_");
}

/**
 * Adds S3 objects for the scripts and systemd units that each EC2 instance downloads at its first boot. The instance
 * verifies them with a checksum from its user data.
 */
export function addProgramObjects(scope: Construct, storage: Storage): S3Object {
  // CDKTF's TerraformAsset only copies existing files, and has a hash in its path, which defeats a diff of two folders.
  afterSynthesis(TerraformStack.of(scope), (stackFolder) => {
    const folder = join(stackFolder, PROGRAM_ASSETS);
    mkdirSync(folder, { recursive: true });
    for (const { name, content } of programs()) writeFileSync(join(folder, name), content);
  });
  const names = programs().map(({ name }) => name);
  const source = `${PROGRAM_ASSETS}/\${each.key}`;
  return addBucketObject(scope, "programs", storage, {
    // Not `fileset`: without the assets, the plan would delete the programs instead of failing.
    forEach: eachOf(`toset(${addLocal(scope, "program_names", names)})`),
    key: `${PROGRAM_PREFIX}\${each.key}`,
    source,
    sourceHash: `\${filesha256("${source}")}`,
  });
}

/**
 * Adds resources that download etcd's release tarball, verify it, and upload it to S3. The current release is only
 * uploaded if `etcd.source` is `bucket`.
 *
 * @param options.deployedKeys Terraform expression for the S3 keys of tarballs to keep, because members still use them
 */
export function addTarballObjects(
  scope: Construct,
  cluster: AwsCluster,
  { storage, deployedKeys }: { storage: Storage; deployedKeys: string },
): S3Object {
  const request = tarballRequest(cluster);
  const next = cluster.etcd.source === "bucket" ? [tarballKey(cluster)] : [];
  const keys = addExpressionLocal(scope, "tarball_keys", `concat(${JSON.stringify(next)}, ${deployedKeys})`);
  const forEach = eachOf(`toset(${keys})`);
  const fetched = new TerraformData(scope, "tarball", {
    forEach,
    // The file is only on this machine, so it is downloaded again whenever the object is created.
    triggersReplace: { bucket: storage.bucketName },
    // It waits for all that the upload needs. After a failure in between, no other machine could finish the deploy.
    dependsOn: [storage.policy],
    provisioners: [cliCommand(scope, ["aws", "fetch-tarball"], { [TARBALL_VARIABLE]: request })],
  });
  return addBucketObject(scope, "tarball_object", storage, {
    forEach,
    key: `\${each.value}`,
    source: `${projectFolder(scope)}/${TARBALL_FOLDER}/\${basename(each.value)}`,
    dependsOn: [fetched],
  });
}
