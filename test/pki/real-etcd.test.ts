/** Three real members with certificates of `pki init`. */
import { readFileSync } from "node:fs";
import { request } from "node:https";
import { text } from "node:stream/consumers";
import { connect } from "node:tls";
import { afterAll, beforeAll, expect, test } from "vitest";
import { initialCluster, tlsFilesOf, type LocalCluster, type TlsFiles } from "../../lib/cluster/cluster";
import type { KeyPairFiles } from "../../lib/cluster/pki-layout";
import { issueCertificates, renewCertificates } from "../../lib/pki/issue";
import { defaultEtcd, type TestEtcd } from "../support/etcd";
import { freePortRange, freePorts } from "../support/free-ports";
import { onLocal, PkiProject } from "../support/pki-project";
import { RawMember } from "../support/raw-cluster";

/** A name that Go rejects in certificates, one that it accepts, and a plain one. */
const NAMES = ["etcd-0", "etcd_1", "etcd-2."];

const REFUSED = /alert|socket hang up|ECONNRESET/i;

let cluster: LocalCluster;
let project: PkiProject;
let members: RawMember[] = [];

beforeAll(async () => {
  project = PkiProject.createKept();
  const port = await freePortRange(6);
  cluster = onLocal({
    members: NAMES.map((name) => ({ name })),
    local: { clientPort: port, peerPort: port + 1, portStep: 2 },
  });
  await project.ensure(cluster);
  await issueCertificates(cluster, { clients: ["my-app"] }, { projectDir: project.folder });
  members = await startMembers(await defaultEtcd(), cluster, project);
});
afterAll(async () => {
  await Promise.all(members.map((member) => member.kill()));
  project?.dispose();
});

test("pki: members serve clients, also through the HTTP gateway, which connects to the member itself", async () => {
  const { client } = project.layout;
  const key = Buffer.from("gateway").toString("base64");
  for (const { clientUrl } of cluster.members) {
    const put = await ask(`${clientUrl}/v3/kv/put`, client("operator"), { key, value: key });
    expect(put.status, put.body).toBe(200);
  }
  const byName = cluster.members[1]!.clientUrl.replace("127.0.0.1", "localhost");
  const range = await ask(`${byName}/v3/kv/range`, client("my-app"), { key });
  expect(JSON.parse(range.body)).toMatchObject({ kvs: [{ key, value: key }] });
});

test("pki: members reject clients on the peer port, peers on the client port, and connections without a certificate", async () => {
  const { clientUrl, peerUrl } = cluster.members[0]!;
  const { server, peer, client } = project.layout;
  const range = (pair?: KeyPairFiles) => ask(`${clientUrl}/v3/kv/range`, pair, { key: "AA==" });
  await expect(range()).rejects.toThrow(REFUSED);
  await expect(range(peer("etcd-0"))).rejects.toThrow(REFUSED);
  expect((await range(server("etcd-0"))).status).toBe(200);
  await expect(ask(`${peerUrl}/members`, client("operator"))).rejects.toThrow(REFUSED);
  expect((await ask(`${peerUrl}/members`, peer("etcd_1"))).status).toBe(200);
});

test("pki renew: members use new certificates without a restart, and reconnect after one", async () => {
  const { server } = project.layout;
  const before = await shownSerialNumber(cluster.members[2]!.clientUrl);
  expect(before).toBe(project.certificate(server("etcd-2.")).serialNumber);
  await renewCertificates(cluster, { all: true }, { projectDir: project.folder });
  const after = await shownSerialNumber(cluster.members[2]!.clientUrl);
  expect(after).toBe(project.certificate(server("etcd-2.")).serialNumber);
  expect(after).not.toBe(before);
  // It becomes ready when there is a quorum.
  await members[0]!.restart();
});

async function startMembers(
  etcd: TestEtcd,
  cluster: LocalCluster,
  project: PkiProject,
): Promise<RawMember[]> {
  const { tls } = cluster;
  if (tls === undefined) throw new Error("no TLS");
  const metricsPorts = await freePorts(cluster.members.length);
  const members = cluster.members.map(({ name, clientUrl, peerUrl }, index) => {
    const metricsUrl = `http://127.0.0.1:${metricsPorts[index]}`;
    return new RawMember(name, metricsUrl, peerUrl, etcd.etcd, [
      `--name=${name}`,
      `--data-dir=${project.path(`data-${index}`)}`,
      `--listen-client-urls=${clientUrl}`,
      `--advertise-client-urls=${clientUrl}`,
      `--listen-peer-urls=${peerUrl}`,
      `--initial-advertise-peer-urls=${peerUrl}`,
      `--listen-metrics-urls=${metricsUrl}`,
      `--initial-cluster=${initialCluster(cluster.members)}`,
      `--initial-cluster-token=${project.folder}`,
      "--log-level=warn",
      ...tlsFlags("", tlsFilesOf(tls.client, name), project),
      ...tlsFlags("peer-", tlsFilesOf(tls.peer, name), project),
    ]);
  });
  try {
    members.forEach((member) => member.start());
    await Promise.all(members.map((member) => member.ready()));
    return members;
  } catch (error) {
    await Promise.all(members.map((member) => member.kill()));
    throw error;
  }
}

function tlsFlags(
  plane: "" | "peer-",
  { caFile, certFile, keyFile }: TlsFiles,
  project: PkiProject,
): string[] {
  return [
    `--${plane}trusted-ca-file=${project.path(caFile)}`,
    `--${plane}cert-file=${project.path(certFile)}`,
    `--${plane}key-file=${project.path(keyFile)}`,
    `--${plane}client-cert-auth`,
  ];
}

interface Answer {
  readonly status: number;
  readonly body: string;
}

/** Sends a POST request with the body, or a GET request without one. */
function ask(url: string, pair?: KeyPairFiles, body?: object): Promise<Answer> {
  const method = body === undefined ? "GET" : "POST";
  return new Promise((resolve, reject) => {
    const options = { method, agent: false, timeout: 20_000, ...credentials(pair) };
    const asked = request(url, options, (response) => {
      text(response).then((said) => resolve({ status: response.statusCode ?? 0, body: said }), reject);
    });
    asked.once("timeout", () => asked.destroy(new Error("no answer")));
    asked.once("error", reject);
    asked.end(JSON.stringify(body));
  });
}

/** TLS options that trust both CAs, with an optional client certificate. */
function credentials(pair?: KeyPairFiles) {
  const { clientCa, peerCa } = project.layout;
  const read = (file: string): Buffer => readFileSync(project.path(file));
  const ca = [clientCa, peerCa].map(({ certFile }) => read(certFile));
  return pair === undefined ? { ca } : { ca, cert: read(pair.certFile), key: read(pair.keyFile) };
}

/** Serial number of the certificate that a member presents. */
function shownSerialNumber(url: string): Promise<string> {
  const { hostname, port } = new URL(url);
  const pair = project.layout.client("operator");
  return new Promise((resolve, reject) => {
    const socket = connect({ host: hostname, port: Number(port), ...credentials(pair) }, () => {
      resolve(socket.getPeerCertificate().serialNumber);
      socket.destroy();
    });
    socket.once("error", reject);
  });
}
