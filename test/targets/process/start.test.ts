import { once } from "node:events";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { createServer } from "node:net";
import { join } from "node:path";
import { afterEach, beforeEach, describe, expect, test, vi } from "vitest";
import { ExternalError } from "../../../lib/common/errors";
import { dataReleaseOf } from "../../../lib/targets/local/process/member-folder";
import { isRunning, readRecord } from "../../../lib/targets/local/process/record";
import type { ProcessOptions } from "../../../lib/targets/local/process/start";
import { stopMember } from "../../../lib/targets/local/process/stop";
import { TestAuthority } from "../../support/certificates";
import { freePorts } from "../../support/free-ports";
import { localMembers, type LocalMembers, type TestMember } from "../support/local-members";

let members: LocalMembers;
beforeEach(async () => {
  members = await localMembers();
});
afterEach(async () => {
  vi.unstubAllEnvs();
  await members.stopAll();
});

async function versionAt(clientUrl: string): Promise<string> {
  const response = await fetch(`${clientUrl}/version`);
  return ((await response.json()) as { etcdserver: string }).etcdserver;
}

async function failureOf(promise: Promise<unknown>): Promise<ExternalError> {
  const error = await promise.then(
    () => undefined,
    (reason: unknown) => reason,
  );
  expect(error).toBeInstanceOf(ExternalError);
  return error as ExternalError;
}

function expectRemoved({ folder }: ProcessOptions): void {
  expect(existsSync(folder.recordFile)).toBe(false);
  expect(existsSync(folder.dataDir)).toBe(false);
  expect(existsSync(folder.dataReleaseFile)).toBe(false);
}

test("startMember: starts etcd and records the process", async () => {
  const options = await members.optionsFor("a");
  const record = await members.start(options);

  expect(await versionAt(options.clientUrl)).toBe(members.etcd.release);
  expect(readRecord(options.folder)).toEqual({ kind: "running", record });
  expect(record).toMatchObject({ member: "a", etcd: members.etcd.etcd });
  expect(readFileSync(options.folder.envFile, "utf8")).toBe(options.env);
});

describe("startMember with mutual TLS", () => {
  async function withTls(settings: Readonly<Record<string, string>> = {}): Promise<TestMember> {
    const ca = await TestAuthority.create(join(members.stateDir, "tls"));
    const { certFile, keyFile } = await ca.issue("peer", { names: ["127.0.0.1"] });
    const [port] = await freePorts(1);
    return members.optionsFor("a", {
      peerUrl: `https://127.0.0.1:${port}`,
      settings: {
        ETCD_PEER_TRUSTED_CA_FILE: ca.caFile,
        ETCD_PEER_CERT_FILE: certFile,
        ETCD_PEER_KEY_FILE: keyFile,
        ETCD_PEER_CLIENT_CERT_AUTH: "true",
        ...settings,
      },
    });
  }

  test.each(["TLS1.2", "TLS1.3"])("finds out that etcd responds with %s", async (version) => {
    const options = await withTls({ ETCD_TLS_MIN_VERSION: version, ETCD_TLS_MAX_VERSION: version });
    expect((await members.start(options)).pid).toBeGreaterThan(0);
  });

  test("fails if etcd cannot open its data", async () => {
    const options = await withTls();
    await members.start(options);
    await stopMember(options.folder);
    writeFileSync(join(options.folder.dataDir, "member", "snap", "db"), "damaged");
    expect((await failureOf(members.start(options))).message).toMatch(/^member "a": etcd exited/);
  });
});

test("startMember: runs etcd in a new session, which Ctrl-C does not affect", async () => {
  const record = await members.start(await members.optionsFor("a"));
  // A negative PID names a process group. Node creates one only together with a session.
  expect(() => process.kill(-record.pid, 0)).not.toThrow();
});

test("startMember: does nothing if the member is running", async () => {
  const options = await members.optionsFor("a");
  const first = await members.start(options);
  expect(await members.start({ ...options, env: `${options.env}ETCD_SNAPSHOT_COUNT=5000\n` })).toEqual(first);
});

test("startMember: inherits only PATH, HOME and TZ", async () => {
  vi.stubEnv("ETCD_HEARTBEAT_INTERVAL", "not a number");
  vi.stubEnv("SECRET_OF_THE_SHELL", "1");
  const etcd = join(members.stateDir, "etcd");
  writeFileSync(etcd, '#!/bin/sh\nenv >"$0.env"\n', { mode: 0o755 });
  await failureOf(members.start(await members.optionsFor("a", { etcd })));

  const variables = readFileSync(`${etcd}.env`, "utf8");
  // The script's shell sets PWD, SHLVL and _.
  expect(variables).not.toMatch(/^(?!(PATH|HOME|TZ|ETCD_\w+|PWD|SHLVL|_)=).+/m);
  expect(variables).not.toContain("ETCD_HEARTBEAT_INTERVAL");
});

test("startMember: reports an invalid setting, and cleans up", async () => {
  const options = await members.optionsFor("a", { settings: { ETCD_HEARTBEAT_INTERVAL: "abc" } });
  const error = await failureOf(members.start(options));
  expect(error.message).toMatch(/^member "a": etcd exited with code 1\n/);
  expect(error.message).toContain('invalid value "abc" for ETCD_HEARTBEAT_INTERVAL');
  expect(error.message).not.toContain('{"level"');
  expect(error.remedy).toMatch(/^correct this setting in the definition.*\nsee `cdktf-etcd logs \S+`$/);
  expectRemoved(options);
});

test("startMember: fails if the port is in use, and keeps existing data", async () => {
  const options = await members.optionsFor("a");
  await members.start(options);
  await stopMember(options.folder);
  const server = createServer().listen(Number(new URL(options.peerUrl).port), "127.0.0.1");
  await once(server, "listening");
  try {
    const error = await failureOf(members.start(options));
    expect(error.message).toContain("address already in use");
    expect(existsSync(options.folder.recordFile)).toBe(false);
    expect(existsSync(options.folder.dataDir)).toBe(true);
  } finally {
    server.close();
  }
  await members.start(options);
});

test("startMember: fails if etcd is not an executable", async () => {
  const missing = await members.optionsFor("a", { etcd: "/nonexistent/etcd" });
  expect((await failureOf(members.start(missing))).message).toBe(
    'member "a": cannot start /nonexistent/etcd (ENOENT)',
  );
  expectRemoved(missing);
  const folder = await members.optionsFor("b", { etcd: members.stateDir });
  expect((await failureOf(members.start(folder))).message).toMatch(/cannot start .* \(EACCES\)/);
});

/** etcd does not listen on the URL that it advertises. */
const SILENT = {
  ETCD_INITIAL_ADVERTISE_PEER_URLS: "http://127.0.0.1:20003",
  ETCD_INITIAL_CLUSTER: "a=http://127.0.0.1:20003",
};

test("startMember: fails after a timeout, and stops etcd", async () => {
  const options = await members.optionsFor("a", { timeoutMs: 2_000, settings: SILENT });
  const error = await failureOf(members.start(options));
  expect(error.message).toContain(
    "etcd does not respond on http://127.0.0.1:20003 after 2 s, so it was stopped",
  );
  expectRemoved(options);
  await expect(versionAt(options.clientUrl)).rejects.toThrow();
});

test("startMember: stops etcd if the start is interrupted", async () => {
  const options = await members.optionsFor("a", { settings: SILENT });
  const interrupt = new AbortController();
  const start = members.start({ ...options, signal: interrupt.signal });
  const failure = failureOf(start);
  await vi.waitUntil(() => readRecord(options.folder).kind === "running", 10_000);
  const state = readRecord(options.folder);
  interrupt.abort();
  expect((await failure).message).toBe('member "a": start interrupted');
  expect(state.kind === "running" && isRunning(state.record)).toBe(false);
  expect(readRecord(options.folder).kind).toBe("none");
});

test("startMember: records the new release if an upgrade is interrupted, because it may have changed the data", async () => {
  const options = await members.optionsFor("a");
  await members.start(options);
  await stopMember(options.folder);

  await failureOf(members.start({ ...options, release: "3.9.0", signal: AbortSignal.abort() }));

  expect(dataReleaseOf(options.folder)?.release).toBe("3.9.0");
});

test("startMember: replaces an invalid record", async () => {
  const options = await members.optionsFor("a");
  await members.start(options);
  await stopMember(options.folder);
  writeFileSync(options.folder.recordFile, "\0\0{");
  const lines: string[] = [];
  await members.start({ ...options, onProgress: (line) => lines.push(line) });
  expect(lines[0]).toBe(`${options.folder.recordFile} is not a record of an etcd process; replacing it`);
});
