import { once } from "node:events";
import { readFile, rm } from "node:fs/promises";
import { join } from "node:path";
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, test } from "vitest";
import { tarballKey } from "../../lib/cluster/bucket";
import type { AwsCluster, AwsMember } from "../../lib/cluster/cluster";
import { memberTlsFiles } from "../../lib/cluster/pki-layout";
import { ensurePki } from "../../lib/pki/issue";
import { programs, renderSetupScript } from "../../lib/rendering/programs";
import { renderUserDataFiles } from "../../lib/rendering/member-files";
import { aws, REGION } from "../support/definitions";
import { defaultEtcd } from "../support/etcd";
import { isRoot, type PrivateMachine } from "../support/private-machine";
import { temporaryFolder } from "../support/temporary-folder";
import { SLOW_MS } from "../support/timeouts";
import { Ec2Surroundings } from "./support/ec2-surroundings";
import { packRelease } from "./support/release-tarball";
import { traceTo, unsyncedFiles } from "./support/sync-trace";

/** The same command as in etcd-setup.service. */
const SETUP = "set -a; . /etc/etcd/etcd.env; set +a; /usr/local/sbin/etcd-setup";

/** A replacement for systemctl, which prints its arguments, because these machines have no systemd. */
const SYSTEMCTL = '#!/bin/sh\necho "systemctl $*"\n';

describe.skipIf(!isRoot)("etcd-setup", () => {
  let folder: string;
  let cluster: AwsCluster;
  let member: AwsMember;
  let tarball: string;
  let surroundings: Ec2Surroundings;
  let machine: PrivateMachine;

  beforeAll(async () => {
    folder = temporaryFolder("setup-script");
    const etcd = await defaultEtcd();
    const { path, sha256 } = await packRelease(etcd, folder);
    tarball = path;
    cluster = aws({
      members: 1,
      // With a mirror, the checksum may differ from the official one.
      etcd: {
        release: etcd.release,
        sha256: { amd64: sha256 },
        downloadBaseUrl: "https://mirror.example.com",
      },
      aws: { region: REGION, instanceType: "m7i.large" },
    });
    member = cluster.members[0]!;
    surroundings = await Ec2Surroundings.create(cluster);
    await uploadCertificates();
  }, SLOW_MS);
  afterAll(async () => {
    await surroundings?.remove();
    await rm(folder, { recursive: true, force: true });
  });

  beforeEach(async () => {
    await surroundings.upload(tarballKey(cluster), tarball);
    machine = await surroundings.machine(member);
    for (const { path, content } of renderUserDataFiles(cluster, member))
      if (!path.startsWith("/etc/profile.d/")) await machine.install(path, content);
    await machine.install("/usr/local/sbin/systemctl", SYSTEMCTL);
    await withDeadline(60);
  });
  afterEach(async () => {
    await surroundings.setS3Connectivity("open");
    await machine.remove();
  });

  async function uploadCertificates(): Promise<void> {
    await ensurePki(cluster, { projectDir: folder });
    for (const [name, file] of Object.entries(memberTlsFiles(cluster, member.name)))
      await surroundings.upload(`members/${member.name}/${name}`, join(folder, file));
  }

  function withDeadline(deadlineSeconds: number): Promise<void> {
    const script = renderSetupScript(cluster, { deadlineSeconds, pauseSeconds: 1 });
    return machine.install("/usr/local/sbin/etcd-setup", script);
  }

  const run = (commands = SETUP) => machine.run(commands, surroundings.env);

  test("installs everything and starts etcd last; can be repeated", async () => {
    for (const installed of [true, false]) {
      const { failure, stdout, stderr } = await run();
      expect(failure, stderr).toBeUndefined();
      expect(stdout).toBe(
        [
          ...(installed
            ? [
                "etcd-sync: certificates and keys are installed",
                `etcd-install: etcd ${cluster.etcd.release} is installed`,
              ]
            : []),
          "systemctl start var-lib-etcd.mount",
          "systemctl enable etcd.service",
          "systemctl enable --now etcd-sync.timer etcd-restore etcd-backup.timer",
          "systemctl start --no-block etcd.service",
          "systemctl disable etcd-setup.service",
        ].join("\n"),
      );
    }
    const { stdout } = await run("cd /usr/local/sbin; stat -c '%n %a %U' etcd-* /usr/local/bin/*; ls -A");
    expect(stdout.split("\n").slice(0, 10)).toEqual([
      "etcd-backup 755 root",
      "etcd-bucket 755 root",
      "etcd-data-volume 755 root",
      "etcd-install 755 root",
      "etcd-join 755 root",
      "etcd-restore 755 root",
      "etcd-setup 755 root",
      "etcd-sync 755 root",
      "/usr/local/bin/etcd 755 root",
      "/usr/local/bin/etcdctl 755 root",
    ]);
    for (const { path, content } of programs())
      expect(await readFile(machine.path(path), "utf8")).toBe(content);
  });

  test("syncs files before it renames them, marks etcd as installed, or disables itself", async () => {
    const { failure, stderr } = await run(`${traceTo(machine.path("trace"))} sh -c '${SETUP}'`);
    expect(failure, stderr).toBeUndefined();
    const trace = await readFile(machine.path("trace"), "utf8");
    const before = (call: RegExp): string =>
      trace.slice(0, (call.exec(trace) ?? expect.fail(String(call))).index);
    expect(unsyncedFiles(before(/installed", O_WRONLY/), /^\/usr\/local\/bin\//)).toEqual([]);
    expect(unsyncedFiles(before(/"disable"/), /^\/(etc|usr|var)\//)).toEqual([]);
    // systemctl does not sync the links that it creates.
    expect(trace).toMatch(/"enable", "--now"[^]* syncfs\([^]*"disable"/);
  });

  test("retries until S3 is reachable", async () => {
    await surroundings.setS3Connectivity("closed");
    let log = "";
    const setup = await machine.start(SETUP, surroundings.env, (text) => (log += text));
    const ended = once(setup, "close");
    const refused =
      /^etcd-bucket: GET http.*\/programs\/programs\.sha256: \[Errno 111\] Connection refused$/m;
    await expect.poll(() => log, { timeout: 60_000 }).toMatch(refused);
    await surroundings.setS3Connectivity("open");
    await ended;
    expect(log).toContain("systemctl start --no-block etcd.service");
    expect(setup.exitCode).toBe(0);
  });

  test.each([
    ["etcd-sync", "etcd-sync: FAILED"],
    ["programs.sha256", "/etc/etcd/programs.sha256: FAILED"],
  ])("rejects %s if its checksum differs from user data", async (name, message) => {
    const { key, content } = programs().find((program) => program.name === name)!;
    await surroundings.put(key, `#!/bin/sh\necho hacked\n`);
    const { exitCode, stdout, stderr } = await run();
    await surroundings.put(key, content);
    expect({ exitCode, stdout }).toEqual({ exitCode: 1, stdout: message });
    expect(stderr).toContain("etcd-setup: FAILED: fetch_programs");
    expect((await run("ls /usr/local/sbin")).stdout).not.toContain("etcd-sync");
  });

  test("rejects a tarball with a wrong checksum, without retries", async () => {
    await surroundings.put(tarballKey(cluster), "no tarball");
    const { exitCode, stderr } = await run();
    expect(exitCode).toBe(1);
    expect(stderr.match(/the tarball has the sha256/g)).toHaveLength(1);
    expect(stderr).toContain("etcd-setup: FAILED: /usr/local/sbin/etcd-install");
    expect((await run("ls /usr/local/bin")).stdout).toBe("");
  });

  test("restarts an agent without a worker only once, and goes on if that fails", async () => {
    const failing = `${SYSTEMCTL}[ "$1" != try-restart ] || { echo "$*" >>/run/restarts; exit 1; }\n`;
    await machine.install("/usr/local/sbin/systemctl", failing);
    // The real pidof would also find the workers of other tests' machines.
    await machine.install("/usr/local/sbin/pidof", "#!/bin/sh\nexit 1\n");

    const { failure, stderr } = await run(`${SETUP}; ${SETUP}`);

    expect(failure, stderr).toBeUndefined();
    const restarts = await readFile(machine.path("/run/restarts"), "utf8");
    expect(restarts).toBe("try-restart --no-block *amazon-ssm-agent.service\n");
  });

  test("does not start etcd if the volume cannot be mounted", async () => {
    const failing = `${SYSTEMCTL}[ "$*" != "start var-lib-etcd.mount" ]\n`;
    await machine.install("/usr/local/sbin/systemctl", failing);
    const { exitCode, stdout, stderr } = await run();
    expect(exitCode).toBe(1);
    expect(stdout).toMatch(/systemctl start var-lib-etcd\.mount$/);
    expect(stderr).toContain("etcd-setup: FAILED: systemctl start var-lib-etcd.mount.");
  });
});
