import { rmSync, writeFileSync } from "node:fs";
import { delimiter, dirname, join, resolve } from "node:path";
import { defaultEtcd } from "../support/etcd";
import { freePortRange } from "../support/free-ports";
import { temporaryFolder } from "../support/temporary-folder";
import { median, row, time } from "./measure";

/**
 * Measures `up` for a new local cluster of three members, a second `up` without changes, and `verify`.
 *
 * To compare with another checkout, run `npm run build` in it, and set BASELINE to its folder.
 */
export async function benchUp(rounds: number): Promise<string[][]> {
  const { etcd } = await defaultEtcd();
  const baseline = process.env["BASELINE"];
  const checkouts = baseline === undefined ? ["."] : [baseline, "."];
  const times = new Map(
    checkouts.map((checkout) => [
      checkout,
      { created: [] as number[], unchanged: [] as number[], verified: [] as number[] },
    ]),
  );
  for (let round = 0; round < rounds; round += 1) {
    for (const [checkout, { created, unchanged, verified }] of times) {
      const cwd = temporaryFolder("bench");
      const firstPort = await freePortRange(6);
      const local = `{ clientPort: ${firstPort}, peerPort: ${firstPort + 1}, portStep: 2 }`;
      writeFileSync(join(cwd, "cluster.yaml"), `name: bench\ntarget: local\nlocal: ${local}\n`);
      const program = resolve(checkout, "dist/bin/cdktf-etcd.js");
      const run = (command: string): number =>
        time({
          label: `${program} ${command}`,
          argv: [process.execPath, program, command],
          cwd,
          env: { PATH: [dirname(etcd), process.env["PATH"]].join(delimiter) },
        }).tookMs;
      try {
        created.push(run("up"));
        unchanged.push(run("up"));
        verified.push(run("verify"), run("verify"), run("verify"));
      } finally {
        run("down");
        rmSync(cwd, { recursive: true });
      }
    }
  }
  const before = baseline === undefined ? undefined : times.get(baseline);
  const now = times.get(".");
  const rows = (label: string, which: "created" | "unchanged" | "verified"): string[][] => {
    const tookMs = median(now?.[which] ?? []);
    if (before === undefined) return [row(label, tookMs)];
    const baselineMs = median(before[which]);
    return [
      row(`${label}, BASELINE`, baselineMs),
      row(label, tookMs, { label: "BASELINE", tookMs: baselineMs }),
    ];
  };
  return [
    ...rows("up, three new local members", "created"),
    ...rows("up, no changes", "unchanged"),
    ...rows("verify", "verified"),
  ];
}
