/**
 * Writes new keys at a steady rate, and prints the outcome of each write as a line of JSON ({@link WriteRecord}). Takes
 * {@link WriteOptions} as JSON in the first argument. Each line of its standard input is a new list of endpoints, as
 * JSON. Exits at the end of its standard input.
 */
import { randomBytes } from "node:crypto";
import { createInterface } from "node:readline";
import type { Etcd3 } from "etcd3";
import { keepConnections } from "../../../lib/client/etcd3-fixes";
import { connect, type TlsFiles } from "./etcd-connection";
import { Rotation } from "./rotation";

export interface WriteOptions {
  readonly endpoints: readonly string[];
  readonly tls?: TlsFiles | undefined;
  /** Prefix that only the keys of this load have. */
  readonly prefix: string;
  /** @default 5 */
  readonly writesPerSecond?: number;
  /** @default 2000 */
  readonly callTimeoutMs?: number;
  /** Whether a connection is kept after a failure. At a high rate, an outage would open thousands. @default false */
  readonly keepsConnections?: boolean;
}

interface Sent {
  readonly endpoint: string;
  readonly sentMs: number;
  /** When the response arrived. */
  readonly atMs: number;
}

export interface AcknowledgedWrite extends Sent {
  readonly key: string;
  readonly value: string;
  readonly revision: number;
}

/** It is unknown whether etcd applied the write. */
export interface FailedWrite extends Sent {
  readonly reason: string;
}

export type WriteRecord = AcknowledgedWrite | FailedWrite;

const WRITES_PER_SECOND = 5;
const VALUE_BYTES = 50;

const options = JSON.parse(process.argv[2] ?? "") as WriteOptions;
const { endpoints, tls, prefix, writesPerSecond = WRITES_PER_SECOND, keepsConnections = false } = options;
let currentRotation = new Rotation(endpoints);
const connections = new Map<string, Etcd3>();
let count = 0;

function connectionTo(endpoint: string): Etcd3 {
  const existing = connections.get(endpoint);
  if (existing !== undefined) return existing;

  const connection = connect(endpoint, tls, options.callTimeoutMs);
  if (keepsConnections) keepConnections(connection);
  connections.set(endpoint, connection);
  return connection;
}

async function write(): Promise<void> {
  const sentMs = Date.now();
  const rotation = currentRotation;
  const endpoint = rotation.next(sentMs);
  const key = `${prefix}${String(++count).padStart(8, "0")}`;
  const value = randomBytes(VALUE_BYTES).toString("hex");
  let connection: Etcd3 | undefined;
  try {
    // This fails while a command has replaced only one of the certificate and its key.
    connection = connectionTo(endpoint);
    const { header } = await connection.kv.put({ key: Buffer.from(key), value: Buffer.from(value) });
    rotation.succeeded(endpoint, sentMs);
    print({ endpoint, sentMs, atMs: Date.now(), key, value, revision: Number(header.revision) });
  } catch (error) {
    rotation.failed(endpoint, sentMs, Date.now());
    // TCP can take minutes to detect that a machine has lost power.
    if (!keepsConnections && connections.get(endpoint) === connection) connections.delete(endpoint);
    print({ endpoint, sentMs, atMs: Date.now(), reason: String(error) });
  }
}

function print(record: WriteRecord): void {
  process.stdout.write(`${JSON.stringify(record)}\n`);
}

// Node warns about TLS connections to IP addresses (DEP0123), which members have.
process.noDeprecation = true;
createInterface({ input: process.stdin })
  .on("line", (line) => (currentRotation = new Rotation(JSON.parse(line) as string[])))
  .on("close", () => process.exit());
setInterval(() => void write(), 1000 / writesPerSecond);
