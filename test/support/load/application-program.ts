/** An application that retries a write, and a watch of all keys, on one member. It prints what happens as JSON. */
import { setTimeout as sleep } from "node:timers/promises";
import { connect, type TlsFiles } from "./etcd-connection";

export interface ApplicationOptions {
  readonly endpoint: string;
  readonly tls: TlsFiles;
}

export type ApplicationEvent =
  | { readonly kind: "wrote" | "write denied" | "watching" | "watch denied" }
  | { readonly kind: "saw"; readonly key: string };

const RETRY_MS = 50;
const { endpoint, tls } = JSON.parse(process.argv[2]!) as ApplicationOptions;
const etcd = connect(endpoint, tls, Infinity);
const print = (event: ApplicationEvent): void => console.log(JSON.stringify(event));

async function write(): Promise<void> {
  try {
    await etcd.kv.put({ key: Buffer.from("/application/started") }, { deadline: Date.now() + 2000 });
    print({ kind: "wrote" });
  } catch (error) {
    if (/permission denied/i.test(String(error))) print({ kind: "write denied" });
  }
}

async function watch(): Promise<void> {
  const stream = await etcd.watchClient.watch();
  await new Promise((resolve) => {
    stream.on("error", resolve).on("end", () => resolve(undefined));
    stream.on("data", ({ created, canceled, cancel_reason: reason, events }) => {
      if (canceled && /permission denied/i.test(reason)) print({ kind: "watch denied" });
      else if (created && !canceled) print({ kind: "watching" });
      for (const { kv } of events) print({ kind: "saw", key: kv.key.toString() });
      if (canceled) resolve(undefined);
    });
    stream.write({ create_request: { key: Buffer.of(0), range_end: Buffer.of(0) } });
  });
  stream.cancel();
}

async function repeat(action: () => Promise<void>): Promise<never> {
  for (;;) {
    await action().catch(() => undefined);
    await sleep(RETRY_MS);
  }
}

// etcd3 also reports the error of a stream outside of it.
process.on("unhandledRejection", () => undefined);
process.stdin.on("end", () => process.exit()).resume();
void repeat(write);
void repeat(watch);
