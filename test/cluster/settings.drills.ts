/** Starts real etcd of three releases with a rendered env file and certificates. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { expect, test } from "vitest";
import { SETTING_KEYS, SETTINGS, settingVariables, type SettingsInput } from "../../lib/cluster/settings";
import { renderEnvFile } from "../../lib/rendering/env-file";
import { etcdBinaries, RELEASES } from "../support/etcd";
import { freePorts } from "../support/free-ports";
import { onLocal, PkiProject } from "../support/pki-project";
import { SETTING_SAMPLES, settingSamples } from "./settings-samples";

const START_DEADLINE_MS = 30_000;
const DATA_DIR = `data of 'etcd' "$1" \\ # %n é`;

test.each(RELEASES.map((release, index) => [release, index] as const))(
  "etcd %s: starts with the defaults and with every setting, and knows all variables",
  async (release, index) => {
    const log = await logOfStart(index, SETTING_SAMPLES);
    expect(unrecognized(log)).toEqual([]);
    // etcd 3.6 and 3.7 deprecate --max-snapshots without a replacement.
    expect(log.match(/--[\w-]+ is deprecated/g) ?? []).toEqual(
      /^3\.[67]\./.test(release) ? ["--max-snapshots is deprecated"] : [],
    );
    const start = log.split("\n").find((line) => line.includes('"starting an etcd server"'));
    expect(JSON.parse(start ?? "{}")).toMatchObject({
      "data-dir": DATA_DIR,
      "heartbeat-interval": "150ms",
      "election-timeout": "1.5s",
      "initial-election-tick-advance": false,
      "snapshot-count": 5000,
      "quota-backend-bytes": 4 * 2 ** 30,
      "pre-vote": true,
      "corrupt-check-time-interval": "4h0m0s",
      "auto-compaction-mode": "periodic",
      "auto-compaction-retention": "1h30m0s",
    });
    expect(unrecognized(await logOfStart(index, {}))).toEqual([]);
  },
);

// 3.6 still accepts the names of 3.5, but some of them not beside the new ones.
test.each([
  ["3.5", 0],
  ["3.7", 2],
])("etcd %s: does not recognize the variables of other releases", async (_, index) => {
  const { release } = (await etcdBinaries())[index]!;
  const known = settingVariables(settingSamples, release).map(([name]) => name);
  const names = SETTING_KEYS.flatMap((key) => SETTINGS[key].names).map((name) =>
    "gate" in name ? "ETCD_FEATURE_GATES" : name.variable,
  );
  const others = [...new Set(names)].filter((name) => !known.includes(name));
  expect(others.length).toBeGreaterThan(0);
  const lines = others.map((name) => `${name}=1\n`).join("");
  expect(unrecognized(await logOfStart(index, SETTING_SAMPLES, lines))).toEqual(others.toSorted());
});

/** Names of the variables that etcd warned about. */
function unrecognized(log: string): string[] {
  const names = [...log.matchAll(/unrecognized environment variable[^\n]*?(ETCD_[A-Z0-9_]+)/g)];
  return [...new Set(names.map(([, name]) => name ?? ""))].toSorted();
}

/** Starts a member with its env file, and waits until it serves clients. */
async function logOfStart(index: number, settings: SettingsInput, more = ""): Promise<string> {
  const { release, etcd } = (await etcdBinaries())[index]!;
  const [clientPort, peerPort] = (await freePorts(2)) as [number, number];
  const cluster = onLocal({ members: 1, local: { clientPort, peerPort }, etcd: { settings } });
  const project = await PkiProject.withCertificates(cluster);
  const options = { release, dataDir: DATA_DIR };
  const env = renderEnvFile(cluster, cluster.members[0]!, options);
  writeFileSync(project.path("etcd.env"), env + more);
  const member = spawn("sh", ["-c", 'set -aeu; . ./etcd.env; exec "$1"', "sh", etcd], {
    cwd: project.folder,
    env: {},
    stdio: ["ignore", "pipe", "pipe"],
  });
  const closed = once(member, "close");
  let log = "";
  try {
    await new Promise<void>((resolve, reject) => {
      const fail = (reason: string) => reject(new Error(`${reason}:\n${log}`));
      AbortSignal.timeout(START_DEADLINE_MS).addEventListener("abort", () => fail("etcd does not serve"));
      for (const stream of [member.stdout, member.stderr])
        stream.on("data", (chunk: Buffer) => {
          log += chunk.toString();
          if (log.includes("serving client traffic securely")) resolve();
        });
      void closed.then(() => fail("etcd ended"));
    });
    return log;
  } finally {
    member.kill("SIGKILL");
    await closed;
  }
}
