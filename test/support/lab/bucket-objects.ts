/** Access to the cluster's bucket as administrator. */
import { bucketName, RESTORE_KEYS } from "../../../lib/cluster/bucket";
import { ACCOUNT_ID } from "../aws/emulator";
import type { Lab } from "./lab";

/** Overwrites existing objects. Returns a function that restores them: the bucket is versioned. */
export async function overwriteObjects(
  lab: Lab,
  objects: Readonly<Record<string, string>>,
): Promise<() => Promise<void>> {
  const written: { Key: string; VersionId: unknown }[] = [];
  for (const [Key, Body] of Object.entries(objects)) {
    const { VersionId } = await s3(lab, "put_object", { Key, Body });
    written.push({ Key, VersionId });
  }
  return lab.registerRepair(async () => {
    for (const version of written) await s3(lab, "delete_object", version);
  });
}

export async function deleteObject(lab: Lab, key: string): Promise<void> {
  await s3(lab, "delete_object", { Key: key });
}

/** The run that has the cluster's lock. */
export async function lockHolder(lab: Lab): Promise<string | undefined> {
  // The object does not exist before the first change.
  const found = await s3(lab, "get_object", { Key: RESTORE_KEYS.lock }).catch(() => undefined);
  return found && (JSON.parse(String(found["Body"])) as { holder?: string }).holder;
}

async function s3(
  lab: Lab,
  operation: string,
  parameters: Readonly<Record<string, unknown>>,
): Promise<Readonly<Record<string, unknown>>> {
  const Bucket = bucketName(lab.cluster, ACCOUNT_ID);
  const call = { service: "s3", operation, parameters: { Bucket, ...parameters } };
  const answer = await lab.project.emulator.call(call);
  if (!answer.ok) throw new Error(`${operation}: ${answer.code}: ${answer.message}`);
  return answer.response;
}
