/** A client port that answers the status request, and refuses later connections. */
import { once } from "node:events";
import { connect, createServer, Socket } from "node:net";
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from "vitest";
import { addressOf } from "../../lib/client";
import { verify, waitUntilHealthy, type VerificationReport } from "../../lib/verification";
import { defaultEtcd } from "../support/etcd";
import { freePorts } from "../support/free-ports";
import { cli, inEmptyFolder } from "../support/in-process";
import { GrpcProxy } from "../support/network/grpc-proxy";
import { RawCluster } from "../support/raw-cluster";
import { SOON, TEST_MS } from "../support/timeouts";
import { failedChecks, failures } from "./support/reports";

const REFUSED = "responded at first, but refused a later connection";
const callTimeoutMs = 20_000;

let plain: RawCluster;
let secure: RawCluster;
beforeAll(async () => {
  const binaries = await defaultEtcd();
  plain = await RawCluster.start({ binaries, size: 2 });
  secure = await RawCluster.start({ binaries, size: 1, tls: {} });
});
afterAll(() => Promise.all([plain?.stop(), secure?.stop()]));

/** Forwards the first connection to the member with TLS. Others are refused until `reopen()`, or go to `later`. */
async function onlyOnce(later?: (client: Socket) => void) {
  const [port = 0] = await freePorts(1);
  const sockets: Socket[] = [];
  let handle = (client: Socket): void => {
    forward(client);
    handle = later ?? forward;
    if (later === undefined) server.close();
  };
  const forward = (client: Socket): void => {
    const member = connect(addressOf(secure.endpoints[0]!)).on("error", () => client.destroy());
    sockets.push(client, member);
    client.pipe(member).pipe(client);
  };
  const server = createServer((client) => handle(client.on("error", () => undefined)));
  const reopen = () => once(server.listen(port, "127.0.0.1"), "listening");
  onTestFinished(() => {
    sockets.forEach((socket) => socket.destroy());
    server.close();
  });
  await reopen();
  return { endpoint: `https://127.0.0.1:${port}`, reopen };
}

/** Resolves when the next connection of this process is refused. */
async function nextRefusal(): Promise<void> {
  const destroy = vi.spyOn(Socket.prototype, "destroy");
  const codes = () => destroy.mock.calls.map(([error]) => (error as NodeJS.ErrnoException | undefined)?.code);
  await vi
    .waitFor(() => expect(codes()).toContain("ECONNREFUSED"), SOON)
    .finally(() => destroy.mockRestore());
}

function expectRefusal(report: VerificationReport): void {
  expect(failedChecks(report)).toEqual(["member-answers"]);
  expect(failures(report, "member-answers")).toMatchObject([{ kind: "refused", reason: REFUSED }]);
}

/** Proxies for all members, which hold the requests for a hash. */
async function holdingHashes(): Promise<GrpcProxy[]> {
  const proxies = await Promise.all(plain.endpoints.map((endpoint) => GrpcProxy.to(endpoint)));
  for (const proxy of proxies) proxy.held = "HashKV";
  return proxies;
}

async function stopAtHashes(proxies: readonly GrpcProxy[]): Promise<void> {
  await vi.waitUntil(() => proxies.every(({ waiting }) => waiting.length > 0), SOON);
  for (const proxy of proxies) proxy.stop();
}

test("verify: fails if all members stop at the request for a hash, and its advice names the cause", async () => {
  inEmptyFolder();
  const proxies = await holdingHashes();
  const endpoints = proxies.map(({ endpoint }) => endpoint).join();
  const [{ code, stdout }] = await Promise.all([
    cli("verify", "--endpoints", endpoints, "--call-timeout", "20s"),
    stopAtHashes(proxies),
  ]);
  expect(code, stdout).toBe(1);
  expect(stdout.replaceAll(/\s+/g, " ")).toContain(REFUSED);

  const [, advised = ""] = /`cdktf-etcd (verify .*)`\s+again/.exec(stdout) ?? [];
  const again = await cli(...advised.replaceAll("'", "").split(" "));
  expect(again.stdout).toMatch(/connection\s+refused\n.*Start etcd/);
});

test("waitUntilHealthy: retries if the members restart at the request for a hash", async () => {
  const proxies = await holdingHashes();
  const endpoints = proxies.map(({ endpoint }) => endpoint);
  const states: string[] = [];
  const onProgress = ({ state }: { readonly state: string }): void => void states.push(state);
  const report = waitUntilHealthy({ endpoints, callTimeoutMs, timeoutMs: TEST_MS, onProgress });
  await stopAtHashes(proxies);
  await vi.waitUntil(() => states.includes("connection refused"), SOON);

  for (const proxy of proxies) {
    proxy.held = undefined;
    await proxy.listen();
  }
  expect((await report).checks).toContainEqual(
    expect.objectContaining({ id: "same-data", outcome: "passed" }),
  );
  expect((await report).verdict).toBe("healthy");
});

test("waitUntilHealthy: reports the refusal when the time is up", async () => {
  const { endpoint } = await onlyOnce();
  expectRefusal(
    await waitUntilHealthy({ endpoints: [endpoint], tls: secure.tls, callTimeoutMs, timeoutMs: 1 }),
  );
});

test.each(["database-size", "server-certificate", "client-access"])(
  "verify: fails if the port refuses the connection of %s, even if it is open again at the end",
  async (id) => {
    const { endpoint, reopen } = await onlyOnce();
    const reopened = nextRefusal().then(reopen);
    // The verification waits for the backups.
    const backups = () => reopened.then(() => "disabled" as const);
    const checks = [id, "snapshot-age"];
    expectRefusal(await verify({ endpoints: [endpoint], tls: secure.tls, callTimeoutMs, checks, backups }));
  },
);

const closes = (client: Socket): void => void client.destroy();

test.each([
  ["fails if the member refuses", closes, "refused", "unhealthy"],
  ["passes if the tunnel loses its machine", closes, "unreachable", "healthy"],
  ["passes if the tunnel's own port refuses", undefined, undefined, "healthy"],
] as const)("verify: through a tunnel, %s", async (_, later, kind, verdict) => {
  const { endpoint } = await onlyOnce(later);
  const report = await verify({
    endpoints: secure.endpoints,
    tls: secure.tls,
    callTimeoutMs,
    checks: ["database-size"],
    connectTo: () => addressOf(endpoint),
    tunnelFailure: () => kind && { kind, message: "failed", remedy: "retry" },
  });
  expect(report.verdict).toBe(verdict);
});

test("verify: passes if a tunnel that works still reports an earlier refusal", async () => {
  const report = await verify({
    endpoints: plain.endpoints,
    callTimeoutMs,
    connectTo: addressOf,
    tunnelFailure: () => ({ kind: "refused", message: "connection refused", remedy: "start it" }),
  });
  expect(failedChecks(report)).toEqual([]);
});

test("verify: passes if only the peer port refuses connections", async () => {
  const [port] = await freePorts(1);
  const members = secure.expectation.members.map((member) => ({
    ...member,
    peerUrls: [`https://127.0.0.1:${port}`],
  }));
  const checks = ["peer-access", "peer-certificate"];
  const report = await verify({ expectation: { members }, tls: secure.tls, callTimeoutMs, checks });
  expect(failedChecks(report)).toEqual([]);
});
