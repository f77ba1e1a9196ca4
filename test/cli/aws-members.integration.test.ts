import { mkdirSync, copyFileSync, readFileSync, writeFileSync } from "node:fs";
import { X509Certificate } from "node:crypto";
import { once } from "node:events";
import { connect, createServer, type AddressInfo } from "node:net";
import { dirname } from "node:path";
import { afterAll, beforeAll, beforeEach, expect, onTestFinished, test } from "vitest";
import { EXIT } from "../../lib/cli/exit-codes";
import { pkiLayout } from "../../lib/cluster/pki-layout";
import { formatDay } from "../../lib/common/time";
import type { VerificationJson } from "../../lib/verification/printers/json";
import { defaultEtcd } from "../support/etcd";
import { cli, inEmptyFolder, writeState } from "../support/in-process";
import { blackHole } from "../support/network/listeners";
import { RawCluster } from "../support/raw-cluster";

const layout = pkiLayout({ name: "demo", target: "aws" });
const BOOTING = { name: "booting", endpoint: "https://127.0.0.1:1", peerUrl: "https://127.0.0.1:2" };

let cluster: RawCluster;
beforeAll(async () => {
  cluster = await RawCluster.start({ binaries: await defaultEtcd(), tls: {}, size: 1 });
});
afterAll(() => cluster?.stop());
beforeEach(() => void inEmptyFolder());

const run = (line: string) => cli(...line.split(" "), "--call-timeout", "20s");
const etcdctl = (line: string) => cluster.etcdctl(line.split(" "));

/** Adds a learner until the end of the test. */
async function addLearner(name: string) {
  const learner = await cluster.addLearner(name);
  const { memberId } = await cluster.statusOf(learner);
  onTestFinished(async () => {
    await etcdctl(`member remove ${memberId}`);
  });
  return learner;
}

function define(auth: boolean | "keep" | undefined): void {
  const members = cluster.members.map(({ name }) => ({ name }));
  writeFileSync(
    "cluster.yaml",
    JSON.stringify({ name: "demo", target: "aws", members, auth, aws: { region: "eu-west-1" } }),
  );
}

/** Writes the files of a deploy to AWS, with the running member and these. */
function deployed(...added: (typeof BOOTING)[]): void {
  deployedWith({}, ...added);
}

/** @param changes replace the outputs of each member */
function deployedWith(changes: object, ...added: (typeof BOOTING)[]): void {
  const { clientAuthority, operator } = cluster.secrets!;
  const tls = { caFile: layout.clientCa.certFile, ...layout.client("operator") };
  mkdirSync(dirname(tls.certFile), { recursive: true });
  copyFileSync(clientAuthority.caFile, tls.caFile);
  copyFileSync(operator.certFile, tls.certFile);
  copyFileSync(operator.keyFile, tls.keyFile);
  const members = [...cluster.members, ...added].map(({ name, endpoint, peerUrl }) => ({
    name,
    endpoint,
    peerUrl,
    address: "127.0.0.1",
    ...changes,
  }));
  define("keep");
  writeState("aws", { schemaVersion: 2, name: "demo", target: "aws", members, learners: [], tls });
}

test("verify: names the members that wait for roll, but stays healthy", async () => {
  const ids = { instanceId: "", networkInterfaceId: "", dataVolumeId: "", availabilityZone: "" };
  const verify = (definedSettings: object, options = "") => {
    deployedWith({ aws: { ...ids, settings: { "etcd.settings.maxTxnOps": "128" }, definedSettings } });
    return run(`verify --strict --checks one-leader ${options}`.trim());
  };
  const changed = { "etcd.settings.maxTxnOps": "256" };

  const { code, stdout } = await verify(changed);
  expect(code, stdout).toBe(EXIT.ok);
  expect(stdout).toMatch(/^outdated: etcd-1; .* run `cdktf-etcd roll`\ncluster demo on AWS is healthy/m);
  expect((await verify(changed, "--output prometheus")).stdout).not.toContain("outdated");
  expect((await verify({ "etcd.settings.maxTxnOps": "128" })).stdout).not.toContain("outdated");
});

test("verify: prints the earliest expiry before its verdict, but only at the end of a deploy", async () => {
  deployed();
  const { validTo } = new X509Certificate(readFileSync(cluster.secrets!.operator.certFile));
  const [, day = ""] =
    /^earliest certificate expiry: (\S+);.*\ncluster demo on AWS is healthy/m.exec(
      (await run("verify --post-deploy")).stdout,
    ) ?? expect.fail("no date");
  expect(day <= formatDay(new Date(validTo)), `${day} is after ${validTo}`).toBe(true);
  expect((await run("verify")).stdout).not.toContain("expires on");
});

test("verify: advises roll for a stopped member", async () => {
  deployed(BOOTING);
  const { stdout } = await run("verify --checks member-answers");
  expect(stdout).toContain("`cdktf-etcd roll booting`");
  expect(stdout).not.toContain("correct the endpoint");
});

/** The result of the check of the peer certificate. Its call timeout outlasts the test. */
async function checkPeerPort(port: number | string) {
  deployedWith({ peerUrl: `https://127.0.0.1:${port}` });
  const { stdout } = await cli(..."verify --checks peer-certificate --call-timeout 1h -o json".split(" "));
  return (JSON.parse(stdout) as VerificationJson).checks.find(({ id }) => id === "peer-certificate");
}

test("verify: does not wait for a peer port that drops packets", async () => {
  const firewall = await blackHole();
  onTestFinished(() => firewall.stop());
  expect(await checkPeerPort(new URL(firewall.endpoint).port)).toMatchObject({ outcome: "skipped" });
});

test("verify: checks an open peer port, even if its handshake is slow", async () => {
  const peerPort = Number(new URL(cluster.members[0]!.peerUrl).port);
  const slow = createServer((client) => {
    const member = connect(peerPort, "127.0.0.1");
    for (const socket of [client, member]) socket.on("error", () => undefined);
    setTimeout(() => client.pipe(member).pipe(client), 2000);
  });
  onTestFinished(() => void slow.close());
  await once(slow.listen(0, "127.0.0.1"), "listening");
  expect(await checkPeerPort((slow.address() as AddressInfo).port)).toMatchObject({ outcome: "passed" });
});

test("verify: accepts joining members only at the end of a deploy", async () => {
  const learner = await addLearner("learner");
  deployed(learner, BOOTING);
  const afterDeploy = await run("verify --post-deploy");
  expect(afterDeploy.code, afterDeploy.stdout + afterDeploy.stderr).toBe(EXIT.ok);
  expect(afterDeploy.stdout).toContain("learner and booting\n  To finish, run `cdktf-etcd roll`");

  const { code, stdout } = await run("verify --checks membership,learners --output json");
  expect(code).toBe(EXIT.unhealthy);
  expect(stdout).toContain("run `cdktf-etcd up`, which adds it.");
  expect(stdout).toContain("Run `cdktf-etcd up`, which promotes it.");
});

test("verify: never enables authentication, except at the end of a deploy", async () => {
  deployed();
  define(undefined);
  expect((await run("verify --wait --checks one-leader")).code).toBe(EXIT.unhealthy);
  expect(await etcdctl("auth status")).toContain("Status: false");

  await etcdctl("put /app/colour green");
  const strict = "verify --post-deploy --strict --checks open-watches";
  expect(await run(strict)).toMatchObject({ code: EXIT.ok });
  expect(await etcdctl("auth status")).toContain("Status: true");

  await etcdctl("auth disable");
  for (const user of ["root", "operator", "etcd-1"]) await etcdctl(`user delete ${user}`);
});

test.each([undefined, true])(
  "verify: fails at the end of a deploy if auth: %s needs consent, and names roll",
  async (auth) => {
    deployed();
    define(auth);
    await etcdctl("user add shop --no-password");
    onTestFinished(async () => {
      await etcdctl("user delete shop");
    });

    const { code, stdout, stderr } = await run("verify --post-deploy --checks one-leader");
    expect(code, stdout).toBe(EXIT.external);
    expect(stdout).toMatch(/shop +none/);
    expect(stderr).toMatch(/authentication is still off.*\n.*`cdktf-etcd roll`/);
    expect(await etcdctl("auth status")).toContain("Status: false");
    expect((await run("verify --skip auth-setting")).code).toBe(EXIT.usage);
  },
);

test("verify: reports the missing users of members, once authentication is enabled", async () => {
  deployed();
  const verified = async () => (await run("verify --checks full-access --output json")).stdout;
  expect(await verified()).not.toContain("no member user");
  for (const user of ["root", "operator"]) {
    await etcdctl(`user add ${user} --no-password`);
    await etcdctl(`user grant-role ${user} root`);
  }
  await etcdctl("auth enable");
  expect(await verified()).toMatch(/no member user[^]*cdktf-etcd up/);
});

/** Like {@link deployed}, but the certificates are not in `pki/`. */
function deployedWithOwnCertificates(...added: (typeof BOOTING)[]): void {
  const { clientAuthority, operator } = cluster.secrets!;
  // The user is the common name, which need not be the member's name.
  const members = [...cluster.members, ...added].map(({ name, endpoint, peerUrl }) => ({
    name: `${name}-renamed`,
    endpoint,
    peerUrl,
    address: "127.0.0.1",
  }));
  const tls = { caFile: clientAuthority.caFile, certFile: operator.certFile, keyFile: operator.keyFile };
  define("keep");
  writeState("aws", { schemaVersion: 2, name: "demo", target: "aws", members, learners: [], tls });
}

async function fullAccess(...options: string[]) {
  const { stdout } = await run(["verify --checks full-access --output json", ...options].join(" "));
  return (JSON.parse(stdout) as VerificationJson).checks.find(({ id }) => id === "full-access")!.results;
}

test("verify: accepts the user of a member with your own certificates, and with --endpoints", async () => {
  deployedWithOwnCertificates();
  await etcdctl("user add etcd-1 --no-password");
  await etcdctl("user grant-role etcd-1 root");
  expect(await fullAccess()).toMatchObject([{ outcome: "passed" }]);
  expect(await fullAccess(...cluster.cliOptions)).toMatchObject([{ outcome: "passed" }]);
});

test("verify: advises replacing a member's user that has a password, which keeps the backups", async () => {
  deployedWithOwnCertificates();
  for (const line of ["user delete etcd-1", "user add etcd-1:secret", "user grant-role etcd-1 root"])
    await etcdctl(line);

  const [finding] = await fullAccess();
  expect(finding).toMatchObject({ outcome: "warned", reason: "besides root and operator: etcd-1" });
  for (const [, line = ""] of finding!.remedy!.matchAll(/`cdktf-etcd etcdctl (user .*?)`/g))
    await etcdctl(line.replace(" -- ", " "));
  expect(await fullAccess()).toMatchObject([{ outcome: "passed" }]);
  expect(await etcdctl("user get etcd-1")).toContain("Roles: root");
});

test("verify: advises no revocation while the certificate of a member is unknown", async () => {
  deployedWithOwnCertificates(BOOTING);
  await etcdctl("user add booting --no-password");
  await etcdctl("user grant-role booting root");
  onTestFinished(async () => {
    await etcdctl("user delete booting");
  });

  const [finding] = await fullAccess();
  expect(finding).toMatchObject({ outcome: "warned", reason: "besides root and operator: booting" });
  expect(finding?.remedy).toMatch(/may belong to booting-renamed.*Verify again/);
  expect(finding?.remedy).not.toContain("revoke");
});

test("verify: advises no revocation if --endpoints leaves a member out", async () => {
  const { name } = await addLearner("unchecked");
  await etcdctl(`user add ${name} --no-password`);
  await etcdctl(`user grant-role ${name} root`);
  onTestFinished(async () => {
    await etcdctl(`user delete ${name}`);
  });

  const [finding] = await fullAccess(...cluster.cliOptions);
  expect(finding?.remedy).toMatch(/may belong to unchecked.*Verify again/);
});

test("verify: reports a user with the name of a member, the role root and a password", async () => {
  deployed(BOOTING);
  await etcdctl("user add booting:secret");
  await etcdctl("user grant-role booting root");
  expect((await run("verify --checks full-access --output json")).stdout).toContain(
    "revoke-role -- booting root",
  );
});
