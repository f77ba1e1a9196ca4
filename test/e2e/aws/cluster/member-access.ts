import { expect, test } from "vitest";
import { ANONYMOUS } from "../../../support/aws/boto-session";
import { ACCOUNT_ID } from "../../../support/aws/emulator";
import { REGION, type ClusterLife } from "../support/life";

const DAILY_BACKUP = "backups/daily/20261225T000500Z_r2_k1_v3.6.17_etcd-0.db.gz";

type Request = readonly [operation: string, keyOrPrefix: string];

/**
 * Sends requests to S3 with the credentials of a member's role. The emulator evaluates the policies of the role and the
 * KMS key.
 */
export function testMemberAccess(life: () => ClusterLife): void {
  test("members: can read their own certificates and shared files, and write only their own status and backups", async () => {
    const { emulator } = life().project;
    const tarball = life().mirror.key;
    const allowed: readonly Request[] = [
      ["get_object", "members/etcd-0/server.key"],
      ["get_object", "programs/etcd-join"],
      ["get_object", tarball],
      ["put_object", "status/etcd-0/joined-demo"],
      ["get_object", "status/etcd-0/joined-demo"],
      ["put_object", "backups/hourly.db.gz"],
      ["put_object", DAILY_BACKUP],
      ["put_object", "restore/etcd-0/reply.json"],
      ["list_objects_v2", "status/etcd-0/"],
      ["list_objects_v2", "status/"],
      ["get_bucket_encryption", ""],
    ];
    const refused: readonly Request[] = [
      ["get_object", "members/etcd-1/server.key"],
      ["put_object", "members/etcd-0/server.key"],
      ["put_object", "programs/etcd-join"],
      ["put_object", tarball],
      ["put_object", "status/etcd-1/joined-demo"],
      ["put_object", "backups/manual/snapshot.db.gz"],
      ["put_object", "restore/request.json"],
      ["put_object", "restore/backup.db.gz"],
      ["put_object", "restore/etcd-1/reply.json"],
      ["get_object", DAILY_BACKUP],
      ["delete_object", "backups/hourly.db.gz"],
      ["delete_object", "status/etcd-0/joined-demo"],
      ["list_objects_v2", "members/"],
      ["list_objects_v2", "backups/"],
    ];
    const credentials = await emulator.roleCredentials(`etcd-demo-etcd-0-${REGION}`);
    const answers = async (requests: readonly Request[], fromVpc: boolean): Promise<string[]> => {
      const found: string[] = [];
      for (const [operation, name] of requests) {
        const object = name === "" ? {} : { [operation === "list_objects_v2" ? "Prefix" : "Key"]: name };
        const parameters = { Bucket: `etcd-demo-${ACCOUNT_ID}-${REGION}`, ...object };
        const answer = await emulator.call({ service: "s3", operation, parameters, credentials, fromVpc });
        found.push(`${operation} ${name}: ${answer.ok ? "allowed" : answer.code}`);
      }
      return found;
    };
    const all = (requests: readonly Request[], result: string) =>
      requests.map((request) => `${request.join(" ")}: ${result}`);
    expect(await answers([...allowed, ...refused], true)).toEqual([
      ...all(allowed, "allowed"),
      ...all(refused, "AccessDenied"),
    ]);
    // Stolen credentials.
    expect(await answers(allowed, false)).toEqual(all(allowed, "AccessDenied"));
  });

  test("VPC: can read the repositories of Amazon Linux, but no other buckets", async () => {
    const { emulator } = life().project;
    const read = async (Bucket: string): Promise<boolean> => {
      const CreateBucketConfiguration = { LocationConstraint: REGION };
      const object = { Bucket, Key: "core/mirrors/latest/aarch64/mirror.list" };
      await emulator.response("s3", "create_bucket", { Bucket, CreateBucketConfiguration });
      await emulator.response("s3", "put_object", { ...object, ACL: "public-read" });
      const request = { service: "s3", operation: "get_object", parameters: object, fromVpc: true };
      const { ok } = await emulator.call({ ...request, credentials: ANONYMOUS });
      await emulator.response("s3", "delete_object", object);
      await emulator.response("s3", "delete_bucket", { Bucket });
      return ok;
    };
    expect(await read(`al2023-repos-${REGION}-de612dc2`)).toBe(true);
    expect(await read("bucket-of-another-account")).toBe(false);
  });
}
