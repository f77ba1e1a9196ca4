import type { S3Object } from "@cdktf/provider-aws/lib/s3-object";
import { TerraformIterator, TerraformLocal, type Postcondition } from "cdktf";
import { Construct } from "constructs";
import { existsSync } from "node:fs";
import {
  dataVolumeKey,
  memberPrefix,
  TARBALL_FOLDER,
  TARBALL_VARIABLE,
  tarballKey,
  tarballRequest,
} from "../cluster/bucket";
import type { AwsCluster, AwsMember } from "../cluster/cluster";
import { MEMBER_TLS_FILES, memberTlsFiles, type TlsFile } from "../cluster/pki-layout";
import { programs } from "../rendering/programs";
import { bucketObject, type Storage } from "./bucket";
import { cliCommand, projectFolder } from "./cli-command";
import { hclString, joinedLines } from "./hcl-string";
import { TerraformData } from "./terraform-data";

/** Construct ID of the release tarballs in the bucket. */
export const TARBALL_OBJECT_ID = "tarball_object";

/** `source_hash` of a missing file. */
export const NOT_FOUND = "not found";

/**
 * Key of the context in which a dry run lists the certificates that a real run would have issued. The plan treats them
 * and their keys as new files.
 */
export const PLANNED_FILES = "cdktf-etcd:plannedFiles";

export const plannedFiles = (scope: Construct): readonly string[] =>
  (scope.node.tryGetContext(PLANNED_FILES) as readonly string[] | undefined) ?? [];

export const isPlanned = (scope: Construct, file: string): boolean =>
  plannedFiles(scope).includes(file.replace(/\.key$/, ".crt"));

/** Objects that a member reads when it starts: its certificates and keys, and the ID of its data volume. */
export function memberObjects(
  scope: Construct,
  cluster: AwsCluster,
  member: AwsMember,
  { storage, dataVolumeId }: { storage: Storage; dataVolumeId: string },
): S3Object[] {
  const dataVolume = bucketObject(scope, "data_volume", storage, {
    key: dataVolumeKey(member),
    content: dataVolumeId,
  });
  if (cluster.tls?.pkiFolder === undefined) return [dataVolume];
  const files = memberTlsFiles(cluster, member.name);
  const certificates = MEMBER_TLS_FILES.map((name) =>
    tlsObject(scope, tlsObjectId(name), storage, {
      key: `${memberPrefix(member)}${name}`,
      file: files[name],
      isKept: isKept(scope, name, files),
    }),
  );
  return [...certificates, dataVolume];
}

interface TlsObject {
  readonly key: string;
  /** Path relative to the project's folder. */
  readonly file: string;
  /** Whether Terraform ignores changes of the file. */
  readonly isKept: boolean;
  /** @default [] */
  readonly postcondition?: Postcondition[];
}

/** A certificate or key. */
export function tlsObject(
  scope: Construct,
  id: string,
  storage: Storage,
  { key, file, isKept, postcondition }: TlsObject,
): S3Object {
  const source = `${projectFolder(scope)}/${file}`;
  const lifecycle = {
    ...(isKept ? { ignoreChanges: ["source_hash"] } : {}),
    ...(postcondition === undefined ? {} : { postcondition }),
  };
  return bucketObject(scope, id, storage, {
    key,
    source,
    // Terraform reads the file, so that neither the synthesized JSON nor the state contains private keys.
    sourceHash: isPlanned(scope, file)
      ? "not issued yet"
      : `\${try(filesha256(${hclString(source)}), "${NOT_FOUND}")}`,
    ...(Object.keys(lifecycle).length === 0 ? {} : { lifecycle }),
  });
}

/**
 * Whether Terraform ignores changes of the file. This applies to certificates whose key is not on this machine. If they
 * have to be replaced, the plan fails: see certificate-check.ts.
 */
export function isKept(scope: Construct, name: TlsFile, files: Readonly<Record<TlsFile, string>>): boolean {
  if (name === "client-ca.crt" || name === "peer-ca.crt") return false;
  const keyFile = files[name].replace(/\.crt$/, ".key");
  return !existsSync(keyFile) && !isPlanned(scope, keyFile);
}

/** Construct ID of a file's object in the scope of the member. */
export function tlsObjectId(name: TlsFile): string {
  return name.replace(/\W/g, "_");
}

/** The programs that each member downloads when it starts. User data pins their checksums. */
export function programObjects(scope: Construct, storage: Storage): S3Object[] {
  const names = new Construct(scope, "programs");
  return programs().map(({ name, key, content }) => {
    const id = name.replace(".", "_");
    const lines = joinedLines(names, `${id}_content`, () => content);
    return bucketObject(names, id, storage, { key, content: `\${${lines}}` });
  });
}

/**
 * The release tarball in the bucket, which the deploy downloads and verifies, and those of members that run another
 * release: they stay until these members are replaced.
 *
 * @param options.deployedKeys Terraform expression for the keys of the tarballs that deployed members install
 */
export function tarballObjects(
  scope: Construct,
  cluster: AwsCluster,
  { storage, deployedKeys }: { storage: Storage; deployedKeys: string },
): S3Object {
  const request = tarballRequest(cluster);
  const next = cluster.etcd.source === "bucket" ? [tarballKey(cluster)] : [];
  const keys = new TerraformLocal(scope, "tarballs", `\${concat(${JSON.stringify(next)}, ${deployedKeys})}`);
  const forEach = TerraformIterator.fromList(keys.asList);
  const fetched = new TerraformData(scope, "tarball", {
    forEach,
    // The file is only on this machine, so it is downloaded again whenever the object is created.
    triggersReplace: { bucket: storage.bucketName },
    provisioners: [cliCommand(scope, ["aws", "fetch-tarball"], { [TARBALL_VARIABLE]: request })],
  });
  return bucketObject(scope, TARBALL_OBJECT_ID, storage, {
    forEach,
    key: forEach.value as string,
    source: `${projectFolder(scope)}/${TARBALL_FOLDER}/\${basename(each.value)}`,
    dependsOn: [fetched],
  });
}
