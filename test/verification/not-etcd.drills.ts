/** `verify` distinguishes members from proxies and other programs. */
import { rm } from "node:fs/promises";
import { afterAll, afterEach, beforeAll, expect, test } from "vitest";
import { status, verify } from "../../lib/verification";
import { TestAuthority } from "../support/certificates";
import { defaultEtcd } from "../support/etcd";
import { freePorts } from "../support/free-ports";
import { cli, inEmptyFolder } from "../support/in-process";
import {
  balancer,
  closingListener,
  gateway,
  silentListener,
  type Listener,
} from "../support/network/listeners";
import { UNKNOWN_HOST } from "../support/network/unknown-host";
import { RawCluster } from "../support/raw-cluster";
import { temporaryFolder } from "../support/temporary-folder";

const listeners: Listener[] = [];
let folder: string;
let foreign: TestAuthority;
let ours: RawCluster;
let plain: RawCluster;
let metricsPort: number;
let tlsMetricsPort: number;
beforeAll(async () => {
  folder = temporaryFolder("not-etcd");
  foreign = await TestAuthority.create(folder);
  const binaries = await defaultEtcd();
  [metricsPort = 0, tlsMetricsPort = 0] = await freePorts(2);
  const flags = [`--listen-metrics-urls=https://127.0.0.1:${tlsMetricsPort}`];
  ours = await RawCluster.start({ binaries, size: 1, tls: {}, flags });
  const flagsOf = ({ name }: { readonly name: string }): string[] =>
    name === "etcd-1" ? [`--listen-metrics-urls=http://127.0.0.1:${metricsPort}`] : [];
  plain = await RawCluster.start({ binaries, size: 2, flagsOf });
});
afterEach(() => Promise.all(listeners.splice(0).map((listener) => listener.stop())));
afterAll(async () => {
  await Promise.all([ours?.stop(), plain?.stop()]);
  await rm(folder, { recursive: true, force: true });
});

async function listening(listener: Promise<Listener>): Promise<string> {
  listeners.push(await listener);
  return listeners.at(-1)!.endpoint;
}
const overHttp = (endpoint: string): string => endpoint.replace("https:", "http:");
const overHttps = (endpoint: string): string => endpoint.replace("http:", "https:");

/** Kind of the problem at each endpoint, and the verdict. */
async function problemsOf(endpoints: readonly string[], privateNetwork = true): Promise<readonly unknown[]> {
  const tls = endpoints[0]!.startsWith("https:") ? ours.tls : undefined;
  const report = await verify({ endpoints, tls, callTimeoutMs: 1500, checks: [], privateNetwork });
  return [...report.endpoints.map(({ problem }) => problem?.kind), report.verdict];
}

test("verify: reports an unreachable cluster if a proxy responds for a private network", async () => {
  const proxy = await listening(gateway());
  const withCertificate = await listening(gateway(await foreign.issue("proxy")));
  for (const endpoint of [proxy, overHttps(proxy), withCertificate, overHttp(withCertificate)])
    expect(await problemsOf([endpoint]), endpoint).toEqual(["not-etcd", "unreachable"]);
  expect(await problemsOf([proxy, `http://${UNKNOWN_HOST}:2379`])).toEqual([
    "not-etcd",
    "unknown-host",
    "unreachable",
  ]);
  expect(await problemsOf([proxy], false)).toEqual(["not-etcd", "unhealthy"]);
});

test("verify: reports an unhealthy cluster if a member may be down", async () => {
  const [port] = await freePorts(1);
  const proxy = await listening(gateway());
  expect(await problemsOf([`http://127.0.0.1:${port}`, proxy])).toEqual(["refused", "not-etcd", "unhealthy"]);
  expect(await problemsOf([await listening(silentListener())])).toEqual(["timed-out", "unhealthy"]);
});

/** The output of each kind of command, which must fail. */
async function failuresAt(endpoint: string): Promise<string[]> {
  const options = [
    "--endpoints",
    endpoint,
    ...(endpoint.startsWith("https:") ? ours.cliOptions.slice(2) : []),
  ];
  const outputs: string[] = [];
  for (const command of ["status", "services list", "grant", "defrag --timeout 1ms"]) {
    const { code, stdout, stderr } = await cli(...command.split(" "), ...options);
    expect(code, `${command} ${endpoint}`).not.toBe(0);
    outputs.push(`${command} ${endpoint}: ${stdout}${stderr}`);
  }
  return outputs;
}

test("all commands: recognize the port for metrics, with and without TLS", async () => {
  inEmptyFolder();
  for (const endpoint of [
    `https://127.0.0.1:${tlsMetricsPort}`,
    `https://127.0.0.1:${metricsPort}`,
    `http://127.0.0.1:${metricsPort}`,
  ])
    for (const output of await failuresAt(endpoint))
      expect(output).toContain("this port only serves metrics");
});

test("all commands: recognize a load balancer whose member is dead, with and without TLS", async () => {
  inEmptyFolder();
  const closed = "accepts connections, and closes them without a response";
  for (const close of ["end", "resetAndDestroy"] as const) {
    const idle = await listening(closingListener((socket) => socket[close]()));
    for (const endpoint of [idle, overHttps(idle)])
      for (const output of await failuresAt(endpoint)) expect(output).toContain(closed);
  }
});

test("status: recognizes a load balancer that retries its dead member before it closes the connection", async () => {
  // Like HAProxy. The probe takes half of the call timeout, so it ends earlier.
  const idle = await listening(closingListener((socket) => setTimeout(() => socket.end(), 3200)));
  const rows = await status({
    endpoints: [idle, overHttps(idle).replace("127.0.0.1", "localhost")],
    callTimeoutMs: 6000,
  });
  expect(rows.map(({ problem }) => problem?.kind)).toEqual(["disconnected", "disconnected"]);
});

test("status: does not mistake a slow web server for one that closes connections", async () => {
  // It rejects the call at once, but responds to the probe after more than half of the call timeout.
  let connections = 0;
  const slow = await listening(
    closingListener((socket) => {
      const delayMs = ++connections === 1 ? 0 : 3200;
      socket.once("data", () => setTimeout(() => socket.end("HTTP/1.1 400 Bad Request\r\n\r\n"), delayMs));
    }),
  );
  const [row] = await status({ endpoints: [overHttps(slow)], tls: ours.tls, callTimeoutMs: 6000 });
  expect(row?.problem?.message).toBe("the server is not etcd");
});

test("defrag: names the members that the endpoints do not lead to, and fails through a load balancer", async () => {
  inEmptyFolder();
  const [first = "", second = ""] = plain.endpoints;
  const refused = await cli("defrag", "--endpoints", first);
  expect(refused.code).toBe(2);
  expect(refused.stderr).toMatch(/the cluster is down .*; nothing was changed\n.*--allow-downtime/);

  const defrag = (...options: string[]) => cli("defrag", "--allow-downtime", ...options);
  const balanced = await defrag("--endpoints", await listening(balancer(first, first)));
  expect(balanced.code).toBe(4);
  expect(balanced.stderr).toMatch(/etcd-2 was not defragmented: \S+ may be a load balancer/);
  const advised = await defrag(...(/--endpoints \S+/.exec(balanced.stderr)?.[0].split(" ") ?? []));
  expect(advised.code, advised.stderr).toBe(0);
  expect(advised.stdout.match(/^etcd\S+(?= (?!moved))/gm)?.toSorted()).toEqual(["etcd-1:", "etcd-2:"]);

  const twice = await defrag("--endpoints", `${second},${second.replace("127.0.0.1", "localhost")}`);
  expect(twice.stdout.match(/^etcd-2: (?!moved)/gm)).toHaveLength(1);
  expect(twice.stdout + twice.stderr).toContain(
    "etcd-1 was not defragmented: the endpoints lead to only 1 of 2 members",
  );
});

test("verify: reports an unhealthy cluster if a member rejects the client or is not trusted", async () => {
  const [secure, open] = [ours.endpoints[0]!, plain.endpoints[0]!];
  expect(await problemsOf([overHttp(secure)])).toEqual(["speaks-tls", "unhealthy"]);
  expect(await problemsOf([overHttps(open)])).toEqual(["speaks-plain-text", "unhealthy"]);
  const [member] = ours.members;
  await member!.replaceCertificate("client", await foreign.issue("member"));
  expect(await problemsOf([secure])).toEqual(["server-certificate-unknown-ca", "unhealthy"]);
});

test.each(["http", "https"])("verify: recognizes the port for metrics (%s)", async (scheme) => {
  const report = await verify({ endpoints: [`${scheme}://127.0.0.1:${metricsPort}`], checks: [] });
  expect(report.endpoints[0]?.problem).toMatchObject({
    kind: "not-etcd",
    message: "this port only serves metrics",
    remedy: "Use the member's client port, which is 2379 by default.",
  });
});
