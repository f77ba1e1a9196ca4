/** etcd 3.3, which Ubuntu 22.04 has, reports less than later releases. Needs micromamba to install it. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { ClusterClient } from "../../lib/client";
import type { VerificationJson } from "../../lib/verification/printers/json";
import { defaultEtcd } from "../support/etcd";
import { cli, inEmptyFolder } from "../support/in-process";
import { oldEtcdFolder } from "../support/old-etcd";
import { RawCluster } from "../support/raw-cluster";

/** Removes the flags of `RawCluster` that this release does not have. */
const WRAPPER = `#!/bin/sh
for flag; do
  shift
  case $flag in --log-level=* | --unsafe-no-fsync | --bcrypt-cost=*) ;; *) set -- "$@" "$flag" ;; esac
done
exec "$REAL_ETCD" "$@"
`;

test("verify, status and defrag: do not use figures that etcd 3.3 does not report", async (context) => {
  const folder = await oldEtcdFolder(context);
  const etcd = join(inEmptyFolder(), "etcd");
  writeFileSync(etcd, WRAPPER, { mode: 0o755 });
  vi.stubEnv("REAL_ETCD", join(folder, "etcd"));
  const cluster = await RawCluster.start({ binaries: await defaultEtcd(), binaryOf: () => etcd, tls: {} });
  onTestFinished(() => cluster.stop());
  const client = ClusterClient.open({
    endpoints: cluster.endpoints,
    tls: cluster.tls,
    callTimeoutMs: 60_000,
  });
  onTestFinished(() => client.close());
  const member = client.all[0]!;
  const key = Buffer.from("key");
  // A lag fails from 5000 entries on.
  for (let round = 0; round < 26; round += 1)
    await Promise.all(
      Array.from({ length: 200 }, () => member.call(({ kv }, call) => kv.put({ key, value: key }, call))),
    );
  const run = (...words: string[]) => cli(...words, ...cluster.cliOptions, "--call-timeout", "30s");

  const verified = await run("verify", "--output", "json");
  expect(verified.code, verified.stdout).toBe(0);
  const { checks, endpoints } = JSON.parse(verified.stdout) as VerificationJson;
  expect(Object.fromEntries(checks.map(({ id, outcome }) => [id, outcome]))).toMatchObject({
    "raft-lag": "skipped",
    fragmentation: "skipped",
    "database-size": "skipped",
    "no-alarms": "passed",
    "same-data": "passed",
    "known-releases": "warned",
  });
  expect(endpoints[0]?.status).toMatchObject({
    version: "3.3.8",
    raftAppliedIndex: null,
    dbSizeInUseBytes: null,
  });
  for (const words of [["status"], ["verify", "--checks", "raft-lag", "--verbose"]]) {
    const { code, stdout } = await run(...words);
    expect(code, stdout).toBe(0);
    expect(stdout).not.toMatch(/applied\)|undefined|NaN/);
  }

  const defragmented = await run("defrag");
  expect(defragmented.code, defragmented.stderr).toBe(0);
  expect(defragmented.stdout.match(/ → /g)).toHaveLength(3);

  const { header } = await member.call(({ maintenance }, call) => maintenance.status(call));
  const alarm = { action: "Activate", alarm: "Nospace", memberID: header.member_id } as const;
  await member.call(({ maintenance }, call) => maintenance.alarm(alarm, call));
  const full = await run("verify", "--checks", "no-alarms");
  expect(full.code).toBe(1);
  expect(full.stdout).toContain("raised the alarm NOSPACE");
});
