import { readFile, stat, writeFile } from "node:fs/promises";
import { afterAll, afterEach, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { renderBucketProgram } from "../../lib/rendering/programs";
import { aws } from "../support/definitions";
import { isRoot, type PrivateMachine } from "../support/private-machine";
import { Ec2Surroundings, STRANGERS_PROFILE } from "./support/ec2-surroundings";

const PROGRAM = "/usr/local/sbin/etcd-bucket";
const HOST = "etcd-demo-123456789012-eu-central-1.s3.eu-central-1.amazonaws.com";

const cluster = aws({ members: 1 });
const member = cluster.members[0]!;

// The emulator calculates each signature with botocore, and checks the policies of the machine's role.
describe.skipIf(!isRoot)("etcd-bucket", () => {
  let surroundings: Ec2Surroundings;
  let machine: PrivateMachine;

  beforeAll(async () => {
    surroundings = await Ec2Surroundings.create(cluster);
    machine = await surroundings.machine(member);
    await machine.install(PROGRAM, renderBucketProgram(cluster));
  });
  afterAll(async () => {
    await machine?.remove();
    await surroundings?.remove();
  });
  afterEach(() => surroundings.setS3Connectivity("open"));

  const run = (words: string, env: Readonly<Record<string, string>> = {}) =>
    machine.run(`${PROGRAM} ${words}`, { ...surroundings.env, ...env });

  test("writes objects to files that only their owner can read", async () => {
    await surroundings.put("members/etcd-0/server.key", "secret\n");
    await surroundings.put("members/etcd-0/empty", "");
    const { failure } = await run("get members/etcd-0/server.key /run/key members/etcd-0/empty /run/empty");
    expect(failure).toBeUndefined();
    expect(await readFile(machine.path("/run/key"), "utf8")).toBe("secret\n");
    expect(await readFile(machine.path("/run/empty"), "utf8")).toBe("");
    expect((await stat(machine.path("/run/key"))).mode & 0o777).toBe(0o600);
  });

  test("writes, lists and reads objects with any name", async () => {
    const content = Buffer.alloc(300_000, "all bytes: é\n");
    await writeFile(machine.path("/run/file"), content);
    for (const name of ["a.b_c-d", "with space", "ü+%2B~*'()!&=?#:@$,;[]"]) {
      const key = `status/etcd-0/${name}`;
      await writeFile(machine.path("/run/name"), key);
      const { failure, stdout } = await run(
        `put /run/file "$(cat /run/name)" && ${PROGRAM} get "$(cat /run/name)" /run/copy && ` +
          `${PROGRAM} list "$(cat /run/name)"`,
      );
      expect(failure).toBeUndefined();
      expect(stdout.replaceAll("&amp;", "&")).toBe(key);
      expect(await readFile(machine.path("/run/copy"))).toEqual(content);
    }
    const { exitCode, stdout } = await run("list status/etcd-0/nothing");
    expect({ exitCode, stdout }).toEqual({ exitCode: 0, stdout: "" });
  });

  /** Adds statements to the member's role until the end of the test. */
  async function addToRole(...Statement: readonly object[]): Promise<void> {
    const policy = { RoleName: "etcd-etcd-0", PolicyName: "added" };
    const PolicyDocument = JSON.stringify({ Version: "2012-10-17", Statement });
    await surroundings.emulator.response("iam", "put_role_policy", { ...policy, PolicyDocument });
    onTestFinished(async () => {
      await surroundings.emulator.response("iam", "delete_role_policy", policy);
    });
  }

  test("names the bucket's present key, for policies that deny other uploads", async () => {
    const { emulator, bucket } = surroundings;
    const before = await emulator.response("s3", "get_bucket_encryption", { Bucket: bucket });
    onTestFinished(async () => {
      await surroundings.s3("put_bucket_encryption", before);
    });
    const { Arn } = (await emulator.response("kms", "create_key"))["KeyMetadata"] as { Arn: string };
    const Rules = [{ ApplyServerSideEncryptionByDefault: { SSEAlgorithm: "aws:kms", KMSMasterKeyID: Arn } }];
    await surroundings.s3("put_bucket_encryption", { ServerSideEncryptionConfiguration: { Rules } });
    const deny = (header: string, value: string) => ({
      Effect: "Deny",
      Action: "s3:PutObject",
      Resource: "*",
      Condition: { StringNotEquals: { [`s3:x-amz-server-side-encryption${header}`]: value } },
    });
    await addToRole(deny("", "aws:kms"), deny("-aws-kms-key-id", Arn), {
      Effect: "Allow",
      Action: "kms:GenerateDataKey",
      Resource: Arn,
    });
    expect((await run("put /etc/hostname status/etcd-0/encrypted")).failure).toBeUndefined();
  });

  test("uploads without permission to read the bucket's encryption", async () => {
    await addToRole({ Effect: "Deny", Action: "s3:GetEncryptionConfiguration", Resource: "*" });
    expect((await run("put /etc/hostname status/etcd-0/default")).failure).toBeUndefined();
  });

  test.each([
    ["get members/etcd-1/server.key /run/x", "members/etcd-1/server.key"],
    ["put /etc/hostname members/etcd-0/server.crt", "members/etcd-0/server.crt"],
    ["list members/", "?list-type=2&prefix=members%2F"],
  ])("reports a missing permission: %s", async (words, path) => {
    const { exitCode, stderr } = await run(words);
    expect(stderr).toMatch(/^etcd-bucket: (GET|PUT) https:/);
    expect(stderr).toContain(` https://${HOST}/${path}: HTTP 403 AccessDenied`);
    expect(exitCode).toBe(4);
  });

  test("keeps the old file if a response is incomplete", async () => {
    await surroundings.put("members/etcd-0/large", "x".repeat(1_000_000));
    await writeFile(machine.path("/run/large"), "old");
    await surroundings.setS3Connectivity({ cutAfterBytes: 100_000 });
    const { exitCode, stderr } = await run("get members/etcd-0/large /run/large");
    expect(stderr).toMatch(/^etcd-bucket: GET https:.*\/large: incomplete response$/);
    expect(exitCode).toBe(5);
    expect(await readFile(machine.path("/run/large"), "utf8")).toBe("old");
  });

  test("reports that S3 is unreachable or not trusted, without printing credentials", async () => {
    const untrusted = await run("list status/etcd-0/", { SSL_CERT_FILE: "" });
    await surroundings.setS3Connectivity("closed");
    const closed = await run("list status/etcd-0/");
    await surroundings.setS3Connectivity({ cutAfterBytes: 10 });
    const cut = await run("list status/etcd-0/");
    expect([untrusted, closed, cut].map(({ exitCode }) => exitCode)).toEqual([5, 5, 5]);
    expect(untrusted.stderr).toContain("CERTIFICATE_VERIFY_FAILED");
    expect(closed.stderr).toMatch(/\[Errno 111\] Connection refused$/);
    const { secrets } = surroundings.services;
    expect(secrets).not.toEqual([]);
    for (const secret of secrets)
      for (const { stdout, stderr } of [untrusted, closed, cut])
        expect(stdout + stderr).not.toContain(secret);
  });

  test("uses another endpoint of S3 on request", async () => {
    await surroundings.put("members/etcd-0/elsewhere", "content");
    const endpoint = { AWS_ENDPOINT_URL_S3: "https://s3.eu-central-1.amazonaws.com/" };
    const { stdout } = await run("get members/etcd-0/elsewhere /run/x && cat /run/x", endpoint);
    expect(stdout).toBe("content");
    const closed = await run("list status/", { AWS_ENDPOINT_URL_S3: "https://127.0.0.1:1" });
    expect(closed.stderr).toContain("GET https://127.0.0.1:1/etcd-demo-123456789012-eu-central-1/?");
  });

  test.each([
    ["the instance has no role", null, /security-credentials\/: HTTP 404 Not Found$/],
    ["the role is not for instances", STRANGERS_PROFILE, /stranger: unexpected response$/],
  ])("reports missing credentials if %s", async (_, profileArn, message) => {
    await surroundings.services.setInstance(member.address, { profileArn });
    const { exitCode, stderr } = await run("list status/etcd-0/");
    await surroundings.services.setInstance(member.address, undefined);
    expect(stderr).toMatch(message);
    expect(exitCode).toBe(5);
  });
});
