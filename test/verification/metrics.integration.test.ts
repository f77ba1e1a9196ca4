import { once } from "node:events";
import { createServer, type RequestListener } from "node:http";
import type { AddressInfo } from "node:net";
import { gzipSync } from "node:zlib";
import { expect, onTestFinished, test } from "vitest";
import { settle, parseEndpoints } from "../../lib/client";
import { memberMetrics, Metrics } from "../../lib/verification/probes/metrics";
import { defaultEtcd } from "../support/etcd";
import { freePorts } from "../support/free-ports";
import { silentListener } from "../support/network/listeners";
import { RawCluster } from "../support/raw-cluster";

/** Compressed before the test, which has a timeout of one second. */
const MANY_ZEROS = gzipSync(Buffer.alloc(64 * 2 ** 20));

const metrics = new Metrics(
  [
    "# HELP a_total says # TYPE a_bytes gauge",
    "# TYPE a_total counter",
    'a_total{kind="x"} 1',
    'a_total{kind="y",of="a \\"quoted\\" {word}"} 2e+06',
    "# HELP a_total_more is another one",
    "# TYPE a_total_more gauge",
    "a_total_more -Inf",
    "# TYPE a_ratio gauge",
    "a_ratio NaN",
    "# TYPE a_seconds histogram",
    'a_seconds_bucket{To="1",le="0.5"} 3',
    'a_seconds_bucket{To="1",le="+Inf"} 4',
    'a_seconds_sum{To="1"} 2.5',
    'a_seconds_count{To="1"} 4',
    "",
  ].join("\n"),
);

test("metrics: finds values by name", () => {
  expect(metrics.value("a_total")).toBe(1);
  expect(metrics.value("a_total_more")).toBe(-Infinity);
  for (const name of ["a_tot", "a_bytes", "a_ratio"]) expect(metrics.value(name)).toBeUndefined();
});

test("metrics: interpolates quantiles like Prometheus", () => {
  const histogram = metrics.histogram("a_seconds")!;
  expect(histogram.quantile(0.375)).toBeCloseTo(0.25, 12);
  // Values above the last finite bucket count as its bound.
  expect(histogram.quantile(0.99)).toBe(0.5);
});

async function problemAt(url: string): Promise<unknown> {
  const [endpoint] = parseEndpoints({ endpoints: [url] });
  const answer = await settle(memberMetrics(endpoint!, { tls: undefined, callTimeoutMs: 1000 }));
  if (answer.ok) throw new Error(`${url} returned metrics`);
  return answer.problem;
}

const tooLong = { message: "the response is too long" };

test.each<[string, RequestListener, object]>([
  [
    "an error",
    (_, response) => void response.writeHead(500).end("no\n"),
    { message: "/metrics returned HTTP status 500" },
  ],
  [
    "single bytes with pauses",
    (_, response) => {
      const timer = setInterval(() => response.write("#"), 50);
      response.on("close", () => clearInterval(timer));
    },
    { kind: "timed-out" },
  ],
  [
    "a small compressed response with a huge content",
    (_, response) => void response.writeHead(200, { "content-encoding": "gzip" }).end(MANY_ZEROS),
    tooLong,
  ],
  [
    "half of a response",
    (_, response) => {
      response.writeHead(200, { "content-length": "1000" });
      response.write("# half", () => response.destroy());
    },
    { kind: "disconnected" },
  ],
])("metrics: reports a server that sends %s", async (_what, answer, problem) => {
  const server = createServer(answer).listen(0, "127.0.0.1");
  await once(server, "listening");
  onTestFinished(() => {
    server.closeAllConnections();
    server.close();
  });
  expect(await problemAt(`http://127.0.0.1:${(server.address() as AddressInfo).port}`)).toMatchObject(
    problem,
  );
});

test("metrics: reports a server that does not respond, and an etcd that serves HTTP on another port", async () => {
  const silent = await silentListener();
  onTestFinished(() => silent.stop());
  expect(await problemAt(silent.endpoint)).toMatchObject({ kind: "timed-out" });
  const [port] = await freePorts(1);
  const grpcUrl = `http://127.0.0.1:${port}`;
  const cluster = await RawCluster.start({
    binaries: await defaultEtcd(),
    size: 1,
    flagsOf: ({ endpoint }) => [`--listen-client-urls=${grpcUrl}`, `--listen-client-http-urls=${endpoint}`],
  });
  onTestFinished(() => cluster.stop());
  expect(await problemAt(grpcUrl)).toMatchObject({ message: "the port does not speak HTTP/1.1" });
});
