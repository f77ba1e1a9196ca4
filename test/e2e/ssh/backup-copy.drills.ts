/** `etcd.backup.copyCommand` with rclone and S3, as docs/backups.md shows it. The tests run in this order. */
import { readFileSync } from "node:fs";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { parse } from "yaml";
import type { Credentials } from "../../support/aws/boto-session";
import { Emulator } from "../../support/aws/emulator";
import { debianTool } from "../../support/debian-tools";
import { labProblem } from "../../support/lab/image/requirements";
import {
  etcdctl,
  expectVoters,
  hourlyBackup,
  refuses,
  TIMEOUT,
  up,
  UP,
} from "../../support/lab/ssh/expectations";
import { CLI, OPERATOR_ADDRESS, SshLab } from "../../support/lab/ssh/ssh-lab";
import { stopAfterFailure } from "../../support/stop-after-failure";
import { expectSuccess } from "../../support/succeeds";
import { HANG_MS, STEP_MS } from "../../support/timeouts";

const PAGES = readFileSync("docs/backups.md", "utf8") + readFileSync("docs/recovery.md", "utf8");
const FIRST = "etcd01";
const BUCKET = "my-etcd-backups";
const CONFIG = "/etc/rclone/etcd.conf";
const WAIT = { timeout: HANG_MS, interval: 500 };

/** The first code block of the pages that contains the text. */
const block = (text: string): string =>
  [...PAGES.matchAll(/^```\w+\n(.*?)^```$/gms)].find(([, code]) => code!.includes(text))![1]!;

const { backup } = (parse(block("copyCommand:")) as { etcd: { backup: { copyCommand: string } } }).etcd;

describe.skipIf(labProblem() !== undefined)("copies of backups over SSH", { timeout: STEP_MS }, () => {
  stopAfterFailure();

  let lab: SshLab;
  let s3: Emulator;
  let uploader: Credentials;
  let encryptionKey: string;

  async function operator(commands: string, ...args: string[]): Promise<string> {
    const { stdout } = await expectSuccess(lab.shell(commands, ...args));
    return stdout.trim();
  }

  /** The emulator checks policies only for roles, which have a session token. */
  const configuration = (host: string, { accessKeyId, secretAccessKey, sessionToken = "" }: Credentials) =>
    block("[offsite]")
      .replace("https://s3.example.com", s3.endpoint.replace("127.0.0.1", host))
      .replace("ACCESS_KEY_ID", accessKeyId)
      .replace("SECRET_ACCESS_KEY", `${secretAccessKey}\nsession_token = ${sessionToken}`)
      .replace("ENCRYPTION_KEY", encryptionKey);

  async function setUpRclone(name: string, credentials = uploader): Promise<void> {
    await operator(
      'ssh "admin@$1" "sudo install /dev/stdin /usr/bin/rclone" <"$(command -v rclone)"',
      lab.address(name),
    );
    // The emulator would take the first part of a name with dots for a bucket.
    await lab.on(name, `echo ${OPERATOR_ADDRESS} storage >>/etc/hosts`);
    const install = `printf %s "$1" | install -D -m 0600 /dev/stdin ${CONFIG}`;
    await lab.on(name, install, configuration("storage", credentials));
  }

  beforeAll(async () => {
    lab = await SshLab.create([FIRST]);
    const [rclone] = (await debianTool("rclone")).command;
    await operator('ln -s "$(command -v "$1")" ssh/bin/rclone', rclone);
    s3 = await Emulator.start(lab.host.namespace, "us-east-1", ["--all-interfaces"]);
    await s3.response("s3", "create_bucket", { Bucket: BUCKET });
    const versioning = { Bucket: BUCKET, VersioningConfiguration: { Status: "Enabled" } };
    await s3.response("s3", "put_bucket_versioning", versioning);
    const role = { RoleName: "uploader" };
    await s3.response("iam", "create_role", { ...role, AssumeRolePolicyDocument: "{}" });
    const policy = { PolicyName: "upload", PolicyDocument: block("s3:AbortMultipartUpload") };
    await s3.response("iam", "put_role_policy", { ...role, ...policy });
    uploader = await s3.roleCredentials(role.RoleName);
    encryptionKey = await operator(/`(openssl rand [^`]+)`/.exec(PAGES)![1]!);
    await lab.write("offsite.conf", configuration("127.0.0.1", { accessKeyId: "a", secretAccessKey: "b" }));
    await setUpRclone(FIRST);
    await up(lab);
  }, STEP_MS);
  afterAll(() => lab?.dispose(), STEP_MS);

  /** The exit code and the report, in one line. */
  async function verify(): Promise<string> {
    const { code, output } = await lab.run("verify", "--checks", "snapshot-age", "--strict");
    return `exit ${code}: ${output.replace(/\s+/g, " ")}`;
  }
  const passes = () => expect.poll(verify, WAIT).toMatch(/^exit 0/);
  const copies = async (): Promise<string[]> =>
    (await operator("rclone --config offsite.conf lsf offsite:")).split("\n");
  const take = async (): Promise<{ name: string; member: string }> => {
    const [name, member] = /\d{8}T\S+_(etcd\d+)\.db\.gz/.exec(await lab.succeeds("backup", "take"))!;
    return { name, member: member! };
  };

  /** Runs the remedy's command that starts with these words, on the machine that it names. */
  function follow(report: string, words: string): Promise<string> {
    const command = new RegExp(`\`(sudo ${words}[^\`]*)\``).exec(report)![1]!;
    return operator('ssh "admin@$1" "$2"', lab.address(/On (\w+),/.exec(report)![1]!), command);
  }

  test("up: installs the command without a restart, and verify warns until it has run", async () => {
    await lab.define({ backup });
    expect(await verify()).toContain("has not run yet");
    const output = await up(lab);
    expect(output).toContain("etcd01: set etcd.backup.copyCommand");
    expect(output).not.toContain("restarting");
    expect(await verify()).toContain("has not run yet");
    const { name } = await take();
    await expect.poll(copies, WAIT).toEqual([name]);
    await passes();
  });

  test("timer: copies the hourly backup, encrypted", async () => {
    await hourlyBackup(lab, [FIRST]);
    await expect.poll(copies, WAIT).toHaveLength(2);
    await passes();
    const stored = await operator(`rclone --config offsite.conf cat --head 6 s3:${BUCKET}`);
    expect(stored).toBe("RCLONERCLONE");
  });

  test("credentials: cannot read or delete copies, and only root can read them", async () => {
    const { Contents } = await s3.response("s3", "list_objects_v2", { Bucket: BUCKET });
    const parameters = { Bucket: BUCKET, Key: (Contents as { Key: string }[])[0]!.Key };
    for (const operation of ["get_object", "delete_object"])
      expect(await s3.call({ service: "s3", operation, parameters, credentials: uploader })).toMatchObject({
        code: "AccessDenied",
      });
    await expect(lab.on("etcd01", `runuser -u etcd cat ${CONFIG}`)).rejects.toThrow("Permission denied");
  });

  test("verify: reports a failing command without its output, until the remedy is followed", async () => {
    await setUpRclone(FIRST, { ...uploader, secretAccessKey: "wrong" });
    const { name, member } = await take();
    await expect.poll(verify, WAIT).toMatch(new RegExp(`^exit 1.*failed with exit code \\d+ on ${member}`));
    await lab.reboot(member);
    await lab.succeeds("verify", "--wait", TIMEOUT, "--skip", "snapshot-age");
    const report = await verify();
    expect(report).toContain("failed with exit code");
    expect(report).not.toContain("Signature");
    expect(await follow(report, "journalctl")).toContain("SignatureDoesNotMatch");
    await setUpRclone(FIRST);
    await follow(report, "systemctl");
    expect(await copies()).toContain(name);
    await passes();
  });

  test("up: names a changed command in the plan, even with a restart, but does not print it", async () => {
    const plan = async (edit: Parameters<SshLab["define"]>[0]): Promise<string> => {
      await lab.define(edit);
      return lab.succeeds("up", "--dry-run", "--allow-downtime");
    };
    const changed = { copyCommand: `${backup.copyCommand}\nFOLDER=hunter2` };
    for (const settings of [{ snapshotCount: 20_000 }, {}]) {
      const output = await plan({ backup: changed, settings });
      expect(output).toContain("etcd01: change etcd.backup.copyCommand");
      expect(output).not.toMatch(/hunter2|rclone/);
    }
    expect(await plan({ backup: false })).toContain("etcd01: remove etcd.backup.copyCommand");
    expect(await plan({ backup: { ...backup, folder: "/srv/backups" } })).not.toContain("copyCommand");
    expect(await plan({ backup })).toContain("no changes");
  });

  test("up and the copy: refuse a folder that others can write to, until the remedy is followed", async () => {
    await lab.on(FIRST, "chown nobody /var/backups/etcd");
    const { name } = await take();
    await expect.poll(verify, WAIT).toMatch(/^exit 1.*could not be started/);
    const report = await verify();
    const problem = "users other than root can write to /var/backups/etcd";
    expect(await follow(report, "journalctl")).toContain(problem);
    expect(await copies()).not.toContain(name);
    expect(await refuses(lab, UP, [FIRST])).toContain(problem);
    await lab.define({ backup: {} });
    await up(lab);

    await lab.define({ backup: { ...backup, folder: "/srv/backups" } });
    await up(lab);
    await expect.poll(copies, WAIT).toContain((await take()).name);
    await passes();
    await lab.on(FIRST, "chown root /var/backups/etcd");
  });

  test("time limit: ends all processes of a hanging command, and backups continue", async () => {
    const limit = "/etc/systemd/system/etcd-backup-copy.service.d/lab.conf";
    await lab.on(
      FIRST,
      `printf '[Service]\\nTimeoutStartSec=5s\\n' | install -D -m 0644 /dev/stdin ${limit}`,
    );
    const copyCommand = `test -s "$1"\n[ ! -e /etc/fixed ] || exit 0\ntrap '' TERM\nsetsid sleep 4242 &\nwait`;
    await lab.define({ backup: { copyCommand } });
    await up(lab);
    const count = async () => (await lab.succeeds("backup")).split("\n").length;
    const before = await count();
    await hourlyBackup(lab, [FIRST]);
    expect(await count()).toBeGreaterThan(before);
    const isIdle = 'systemctl is-active etcd-backup-copy | grep -qv activating && echo idle || echo "$?"';
    await expect.poll(() => lab.on(FIRST, isIdle), WAIT).toBe("idle");
    expect(await lab.on(FIRST, "cat /proc/[0-9]*/cmdline 2>/dev/null || :")).not.toContain("4242");
    const report = await verify();
    expect(report).toMatch(/^exit 1.*was killed, or timed out/);
    expect(await follow(report, "journalctl")).toContain("timed out");
    // The next hour retries.
    await lab.on(FIRST, `touch /etc/fixed; rm ${limit}; systemctl daemon-reload`);
    await hourlyBackup(lab, [FIRST]);
    await passes();
  });

  test("sandbox: protects the backups, and verify forgets the failure when the key is removed", async () => {
    await lab.define({ backup: { copyCommand: 'rm "$1"' } });
    await up(lab);
    await expect.poll(verify, WAIT).toContain("failed with exit code 1");
    expect(await follow(await verify(), "journalctl")).toContain("Read-only file system");
    await lab.define({ backup: {} });
    await up(lab);
    const report = await verify();
    expect(report).toContain("is on a local disk");
    expect(report).not.toContain("exit code");
    expect(await lab.on(FIRST, "systemctl --failed")).not.toContain("etcd");
  });

  test("restore: brings back the cluster on new machines after all are lost", async () => {
    await lab.define({ backup });
    await up(lab);
    await etcdctl(lab, "put", "/app/colour", "green");
    const { name } = await take();
    await expect.poll(copies, WAIT).toContain(name);
    await lab.machine(FIRST).cutPower();

    const members = ["etcd04"];
    await lab.add(...members);
    await lab.define({ members });
    await setUpRclone("etcd04");
    const steps = block("lsf offsite:").replace(/^cdktf-etcd (.*)/m, `"$@" $1 --yes --timeout ${TIMEOUT}`);
    await operator(steps, ...CLI);
    await expectVoters(lab, members);
    expect(await etcdctl(lab, "get", "/app/colour", "--print-value-only")).toBe("green\n");
    await expect.poll(async () => (await copies()).join(), WAIT).toMatch(/_etcd04\./);
    await passes();
  });

  test("rclone: gets the earlier version of an overwritten copy", async () => {
    const [name = ""] = await copies();
    const overwrite = `sleep 1; date -u +%FT%TZ; sleep 2; echo forged >"/run/$1"; set -- "/run/$1"; ${backup.copyCommand}`;
    const before = await lab.on("etcd04", overwrite, name);
    const read = 'rclone --config offsite.conf copy offsite: . --include "$1"';
    expect(await operator(`${read}; cat "$1"; rm "$1"`, name)).toBe("forged");
    await operator(`${read} --s3-version-at "$2"; gzip -t "$1"`, name, before);
  });

  test("down: removes the command's files, and keeps its credentials", async () => {
    await lab.succeeds("down", "--yes", "--delete-data");
    const left = await lab.on("etcd04", `find /etc /usr/local /var/lib -name '*etcd-backup*'; ls ${CONFIG}`);
    expect(left).toBe(CONFIG);
  });
});
