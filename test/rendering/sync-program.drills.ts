import { readFile, rm } from "node:fs/promises";
import { join } from "node:path";
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, test } from "vitest";
import { joinedKey } from "../../lib/cluster/bucket";
import { MEMBER_TLS_FILES, type TlsFile } from "../../lib/cluster/pki-layout";
import { TestAuthority, type CertificateFiles } from "../support/certificates";
import { aws } from "../support/definitions";
import { isRoot, type PrivateMachine } from "../support/private-machine";
import { temporaryFolder } from "../support/temporary-folder";
import { Ec2Surroundings } from "./support/ec2-surroundings";

const cluster = aws({ members: 1 });
const member = cluster.members[0]!;
const joined = joinedKey(cluster, member);

/** The same command as in etcd-setup.service and etcd-sync.service. */
const SYNC = "set -a; . /etc/etcd/etcd.env; set +a; /usr/local/sbin/etcd-sync keys";
const SHOW = "cd /etc/etcd/tls/ && stat -c '%n %U:%G %a' . * && ls -d /etc/etcd/tls*";
const DAMAGED_KEY = "-----BEGIN PRIVATE KEY-----\nMIGHAgEAMBMGByqGSM49\n-----END PRIVATE KEY-----\n";

describe.skipIf(!isRoot)("etcd-sync", () => {
  let surroundings: Ec2Surroundings;
  let machine: PrivateMachine;
  let folder: string;
  let clientCa: TestAuthority;
  let peerCa: TestAuthority;
  let first: Record<TlsFile, string>;

  beforeAll(async () => {
    surroundings = await Ec2Surroundings.create(cluster);
    folder = temporaryFolder("sync-program");
    clientCa = await TestAuthority.create(join(folder, "client"));
    peerCa = await TestAuthority.create(join(folder, "peer"));
    first = await issue("first");
  });
  afterAll(async () => {
    await surroundings?.remove();
    await rm(folder, { recursive: true, force: true });
  });

  beforeEach(async () => {
    machine = await surroundings.memberMachine(member);
    await upload(first);
  });
  afterEach(async () => {
    await surroundings.setS3Connectivity("open");
    await surroundings.delete(joined);
    await machine.remove();
  });

  async function issue(name: string): Promise<Record<TlsFile, string>> {
    const read = async ({ certFile, keyFile }: CertificateFiles) => [
      await readFile(certFile, "utf8"),
      await readFile(keyFile, "utf8"),
    ];
    const [serverCert = "", serverKey = ""] = await read(await clientCa.issue(`${name}-server`));
    const [peerCert = "", peerKey = ""] = await read(await peerCa.issue(`${name}-peer`));
    const [gatewayCert = "", gatewayKey = ""] = await read(await clientCa.issue(`${name}-gateway`));
    return {
      "client-ca.crt": await readFile(clientCa.caFile, "utf8"),
      "server.crt": serverCert,
      "server.key": serverKey,
      "peer-ca.crt": await readFile(peerCa.caFile, "utf8"),
      "peer.crt": peerCert,
      "peer.key": peerKey,
      "gateway.crt": gatewayCert,
      "gateway.key": gatewayKey,
    };
  }

  async function upload(files: Readonly<Partial<Record<TlsFile, string>>>): Promise<void> {
    for (const [name, content] of Object.entries(files))
      await surroundings.put(`members/etcd-0/${name}`, content);
  }

  const run = (commands: string) => machine.run(commands, surroundings.env);
  const onMachine = (name: string) => run(`cat /etc/etcd/tls/${name}`).then(({ stdout }) => `${stdout}\n`);

  test("installs certificates that all users can read, and keys that only etcd can read", async () => {
    const { failure, stdout } = await run(`${SYNC}; ${SHOW}; cat /etc/etcd/data-volume`);
    expect(failure).toBeUndefined();
    expect(stdout.replace(/tls-\S+/, "tls-…")).toBe(
      [
        "etcd-sync: certificates and keys are installed",
        ". root:etcd 750",
        "client-ca.crt root:etcd 644",
        "gateway.crt root:etcd 644",
        "gateway.key root:etcd 640",
        "peer-ca.crt root:etcd 644",
        "peer.crt root:etcd 644",
        "peer.key root:etcd 640",
        "server.crt root:etcd 644",
        "server.key root:etcd 640",
        "/etc/etcd/tls",
        "/etc/etcd/tls-…",
        "vol-0123456789abcde00",
      ].join("\n"),
    );
    for (const name of MEMBER_TLS_FILES) expect(await onMachine(name)).toBe(first[name]);
  });

  test("installs renewed certificates, which etcd reloads itself", async () => {
    await run(SYNC);
    const renewed = await issue("renewed");
    await upload(renewed);
    // The second run changes nothing.
    const { failure, stdout } = await run(`${SYNC}; ${SYNC}; ls -d /etc/etcd/tls-* | wc -l`);
    expect(failure).toBeUndefined();
    expect(stdout).toBe("etcd-sync: certificates and keys are installed\n1");
    expect(await onMachine("server.key")).toBe(renewed["server.key"]);
    expect(await onMachine("peer.crt")).toBe(renewed["peer.crt"]);
  });

  test("reports that a changed CA requires a restart, and does not restart etcd", async () => {
    await run(SYNC);
    await upload({ "client-ca.crt": `${first["client-ca.crt"]}${first["peer-ca.crt"]}` });
    const { failure, stdout } = await run(SYNC);
    expect(failure).toBeUndefined();
    expect(stdout).toContain(
      "the CAs have changed. etcd reads them when it starts: restart the members one at a time",
    );
  });

  test("rejects files that do not match, and keeps the old ones", async () => {
    await run(SYNC);
    const newer = await issue("newer");
    const forServers = await clientCa.issue("for-servers", { usages: ["serverAuth"] });
    const wrong: [Partial<Record<TlsFile, string>>, RegExp][] = [
      [
        { "server.key": first["peer.key"] },
        /server\.key do not match: .*(VALUES_|values )(MISMATCH|mismatch)/,
      ],
      [{ "peer-ca.crt": first["client-ca.crt"] }, /peer\.key do not match: .*certificate verify failed/],
      [{ "gateway.key": first["gateway.key"] }, /gateway\.key do not match: /],
      [{ "server.crt": "no PEM\n" }, /server\.key do not match: .*PEM/],
      [{ "server.key": DAMAGED_KEY }, /server\.key do not match: /],
      [
        {
          "server.crt": await readFile(forServers.certFile, "utf8"),
          "server.key": await readFile(forServers.keyFile, "utf8"),
        },
        /certificate purpose/,
      ],
    ];
    for (const [files, message] of wrong) {
      await upload({ ...newer, ...files });
      const { exitCode, stdout, stderr } = await run(SYNC);
      expect(stdout).toMatch(/^etcd-sync: FAILED: /);
      expect(stdout).toMatch(message);
      expect({ exitCode, stderr }).toEqual({ exitCode: 2, stderr: "" });
    }
    for (const name of MEMBER_TLS_FILES) expect(await onMachine(name)).toBe(first[name]);
    expect((await run("ls -d /etc/etcd/tls-* | wc -l")).stdout).toBe("1");
  });

  test("rejects a new CA unless the file also has the one that the cluster trusts", async () => {
    await run(SYNC);
    await run("mkdir -p /var/lib/etcd; touch /var/lib/etcd/bootstrapped");
    const newCa = await TestAuthority.create(join(folder, "new-peer"));
    const { certFile, keyFile } = await newCa.issue("new-peer");
    const [ca, leaf, key] = await Promise.all(
      [newCa.caFile, certFile, keyFile].map((file) => readFile(file, "utf8")),
    );
    await upload({ "peer-ca.crt": ca!, "peer.crt": leaf!, "peer.key": key! });
    const { exitCode, stdout } = await run(SYNC);
    expect(exitCode).toBe(2);
    expect(stdout).toMatch(
      /^etcd-sync: FAILED: the cluster does not trust the CA of peer\.crt.*peer-ca\.crt.*rm \/etc\/etcd\/tls$/,
    );
    expect(await onMachine("peer.key")).toBe(first["peer.key"]);

    const both = `${first["peer-ca.crt"]}${ca}`;
    await upload({ ...first, "peer-ca.crt": both });
    expect((await run(SYNC)).failure).toBeUndefined();
    await upload({ "peer.crt": leaf!, "peer.key": key! });
    expect((await run(SYNC)).failure).toBeUndefined();
    expect(await onMachine("peer.key")).toBe(key);
  });

  test("installs nothing if an object is missing, and reports it", async () => {
    await surroundings.delete("members/etcd-0/peer.key");
    const { exitCode, stdout, stderr } = await run(`${SYNC} || { STATUS=$?; ls /etc/etcd; exit "$STATUS"; }`);
    expect(exitCode).toBe(1);
    expect(stderr).toMatch(/^etcd-bucket: GET .*\/members\/etcd-0\/peer\.key: HTTP 403 AccessDenied$/);
    expect(stdout).toBe(
      "etcd-sync: FAILED: exit status 4 of etcd-bucket\nagent-checked\ndata-volume\netcd.env\nprograms.sha256",
    );
  });

  // On a file instead of a mounted device, which resize2fs treats alike.
  test("grows the file system of a larger data volume", async () => {
    const { failure, stdout } = await run(`
mkdir -p /run/etcd /var/lib/etcd
mount -t tmpfs tmpfs /var/lib/etcd
mkfs.ext4 -q /run/etcd/data-volume 100M >/dev/null
${SYNC} >/dev/null
truncate -s 200M /run/etcd/data-volume
${SYNC} >/dev/null
${SYNC}
dumpe2fs -h /run/etcd/data-volume 2>/dev/null | awk '/^Block (count|size):/ { print $3 }'`);
    expect(failure).toBeUndefined();
    const [blocks, size, ...more] = stdout.split("\n").map(Number);
    expect(more, stdout).toEqual([]);
    expect(blocks! * size!).toBe(200 * 1024 ** 2);
  });

  test("removes files of an interrupted run", async () => {
    await run(SYNC);
    await run("mkdir /etc/etcd/tls-broken; echo half >/etc/etcd/tls-broken/server.key");
    expect((await run(`${SYNC}; ls -d /etc/etcd/tls-*; cat /etc/etcd/tls/server.key`)).stdout).toMatch(
      /^\/etc\/etcd\/tls-(?!broken)\S+\n-----BEGIN/,
    );
  });

  test("records in the bucket that the member has joined, and restores a deleted record", async () => {
    await run(SYNC);
    expect(await surroundings.read(joined)).toBeUndefined();
    await run("mkdir -p /var/lib/etcd; touch /var/lib/etcd/bootstrapped");
    expect((await run(SYNC)).stdout).toBe(
      "etcd-sync: recorded in the bucket that this member has joined its cluster",
    );
    expect(await surroundings.read(joined)).toBe("");
    expect((await run(SYNC)).stdout).toBe("");
    await surroundings.delete(joined);
    await run(SYNC);
    expect(await surroundings.read(joined)).toBe("");
  });
});
