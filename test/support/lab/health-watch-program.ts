/**
 * Polls /health of each endpoint, and prints a line of JSON when the result changes. Takes
 * {@link HealthWatchOptions} as JSON in the first argument. Exits at the end of its standard input.
 *
 * Uses HTTPS instead of etcd3, to measure the member and not how a client reconnects.
 */
import { readFileSync } from "node:fs";
import { Agent, request } from "node:https";
import { createSecureContext } from "node:tls";
import type { HealthStatus, HealthWatchOptions } from "./health-watch";

const PAUSE_MS = 250;
/** etcd responds after a linearizable read, which fails after at most 1 s and the election timeout. */
const TIMEOUT_MS = 1000;

const { endpoints, tls } = JSON.parse(process.argv[2] ?? "") as HealthWatchOptions;
const secureContext = createSecureContext({
  ca: readFileSync(tls.caFile),
  cert: readFileSync(tls.certFile),
  key: readFileSync(tls.keyFile),
});
// A handshake for each request would keep the processor busy. A request that times out closes its connection.
const agent = new Agent({ secureContext, keepAlive: true });

process.stdin.resume().on("end", () => process.exit());
for (const endpoint of endpoints) void watch(endpoint);

async function watch(endpoint: string): Promise<never> {
  let last: string | undefined;
  for (;;) {
    const reason = await unhealthyReason(endpoint);
    if (reason !== last) {
      const line: HealthStatus = { endpoint, isHealthy: reason === "", reason, atMs: Date.now() };
      process.stdout.write(`${JSON.stringify(line)}\n`);
    }
    last = reason;
    await new Promise((resolve) => setTimeout(resolve, PAUSE_MS));
  }
}

/** The reason if the member is unhealthy; empty otherwise. */
function unhealthyReason(endpoint: string): Promise<string> {
  return new Promise((resolve) => {
    const call = request(`${endpoint}/health`, { agent }, (response) => {
      let text = "";
      response.setEncoding("utf8").on("data", (part: string) => (text += part));
      response.on("end", () => resolve(parseReason(text)));
      response.on("error", ({ message }) => resolve(message));
    });
    const timer = setTimeout(() => call.destroy(new Error("timed out")), TIMEOUT_MS);
    call.on("close", () => clearTimeout(timer));
    call.on("error", ({ message }) => resolve(message));
    call.end();
  });
}

/** `{"health":"true","reason":""}` */
function parseReason(text: string): string {
  try {
    const { health, reason } = JSON.parse(text) as { health: string; reason?: string };
    return health === "true" ? "" : (reason ?? "unhealthy");
  } catch {
    return `unexpected response: ${text.slice(0, 100)}`;
  }
}
