import { existsSync, rmSync } from "node:fs";
import { cpus } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { parseBackupName } from "../../../lib/backups/backup";
import { pollUntil } from "../../../lib/common/poll";
import { CliProject } from "../../support/cli";
import { LargeCluster, MEMBERS } from "./cluster";
import { fragment } from "./data";
import { cliOf, log, runCommand, runTool, seconds } from "./programs";
import { printRow, Report, type Measurement } from "./report";
import type { AcknowledgedWrite } from "../../support/load/write-program";
import { checkUndo, newestBackup } from "./undo";

const ROUNDS = 5;
const IDLE_MS = 3000;
const NEW_USER = "added-after-the-backup";
/** A built checkout to compare with. */
const BASELINE = process.env["BASELINE"];

/** `maintain` comes last, because it shrinks the database. */
const STEPS = {
  cached,
  "paged-out": pagedOut,
  roll,
  "lost-member": lostMember,
  auth: enableAuth,
  backup,
  restore,
  baseline: compareRestores,
  "restore-users": restoreWithNewUser,
  maintain,
};

/** Times of the bare tools that several steps need. Each is measured once. */
const bare: { saveMs?: number; restart?: { stopMs: number; startMs: number }; restartAll?: Measurement } = {};

/**
 * Measures our commands on a large local cluster under load; see ../README.md.
 *
 * @throws Error at the end if a command has failed, or an acknowledged write is lost
 */
export async function benchLarge(): Promise<void> {
  const sizeMB = Number(process.env["BENCH_MB"] ?? 2000);
  if (!Number.isInteger(sizeMB) || sizeMB < 1) throw new Error("BENCH_MB must be a positive integer");
  const defaults = Object.keys(STEPS).filter((name) => name !== "baseline" || BASELINE !== undefined);
  const names = process.env["BENCH_STEPS"]?.split(",") ?? defaults;
  const unknown = names.find((name) => !(name in STEPS));
  if (unknown !== undefined)
    throw new Error(`unknown step ${unknown}; steps are ${Object.keys(STEPS).join(", ")}`);
  if (names.includes("baseline") && (BASELINE === undefined || !existsSync(cliOf(BASELINE)))) {
    throw new Error("BASELINE must be the folder of a built checkout");
  }

  // Node warns about TLS connections to IP addresses (DEP0123).
  process.noDeprecation = true;
  // After Ctrl-C, the project's reaper stops its processes and deletes its folder.
  const project = await CliProject.createKept({ name: "large" });
  try {
    log(`working in ${project.folder}`);
    await runSteps(await LargeCluster.create(project, sizeMB), names);
  } finally {
    await project.dispose();
    log("cleaned up");
  }
}

async function runSteps(cluster: LargeCluster, names: readonly string[]): Promise<void> {
  const { dbSize, version } = await cluster.clients[0]!.maintenance.status();
  console.log(
    `${(Number(dbSize) / 1e6).toFixed(0)} MB, etcd ${version}, Node ${process.version}, ${cpus().length} cores\n`,
  );

  const report = new Report(cluster);
  for (const [name, step] of Object.entries(STEPS)) {
    if (!names.includes(name)) continue;
    log(`step ${name}`);
    try {
      // A failed command may have left members stopped.
      if (cluster.running.length < MEMBERS) await runCommand(cluster.project, "up --yes");
      await cluster.settle();
      await step(cluster, report);
    } catch (error) {
      report.fail(`step ${name}`, [String(error)]);
    }
  }

  await cluster.load.stop();
  if (report.ratios.length > 0) console.log(["", ...report.ratios].join("\n"));
  if (report.failures.length > 0) throw new Error(`the benchmark failed: ${report.failures.join("; ")}`);
}

async function cached(cluster: LargeCluster, report: Report): Promise<void> {
  await cluster.pageIn();
  await inspect(cluster, report, "cached");
}

async function pagedOut(cluster: LargeCluster, report: Report): Promise<void> {
  await inspect(cluster, report, "paged out").finally(() => cluster.pageIn());
}

/** Compares the commands that change nothing with the idle cluster. */
async function inspect(cluster: LargeCluster, report: Report, state: "cached" | "paged out"): Promise<void> {
  const bareMs = await cluster.etcdctl(cluster.running, "endpoint", "health");
  const runs: Record<"idle" | "verify" | "up", Measurement[]> = { idle: [], verify: [], up: [] };

  // They take turns, because the pauses of a shared disk come in bursts.
  for (let round = 0; round < ROUNDS; round += 1) {
    for (const [name, measured] of Object.entries(runs)) {
      if (state === "paged out") await cluster.pageOut();
      const work = () => (name === "idle" ? sleep(IDLE_MS, undefined) : runCommand(cluster.project, name));
      measured.push(await report.measure(`${name}, ${state}`, work));
    }
  }

  for (const measured of Object.values(runs)) {
    const worst = measured.toSorted((a, b) => b.pauseMs - a.pauseMs)[0]!;
    const failed = measured.reduce((sum, run) => sum + run.failed, 0);
    await report.add({ ...worst, failed }, worst.command && bareMs);
    log(`${worst.label}: pauses of ${measured.map(({ pauseMs }) => pauseMs).join(", ")} ms`);
  }
}

async function roll(cluster: LargeCluster, report: Report): Promise<void> {
  const { stopMs, startMs } = (bare.restart ??= await restartFollower(cluster));
  await report.add(await report.measureCommand("roll --all"), MEMBERS * (stopMs + startMs));
}

async function lostMember(cluster: LargeCluster, report: Report): Promise<void> {
  const { project } = cluster;
  bare.restart ??= await restartFollower(cluster);
  bare.saveMs ??= await saveSnapshot(cluster);

  const { member } = (await cluster.followers())[0]!;
  await project.signal(member, "SIGKILL");
  rmSync(project.memberFolder(member).dataDir, { recursive: true });
  await report.add(
    await report.measureCommand("up --yes", "up, lost member"),
    bare.saveMs + bare.restart.startMs,
  );
}

/**
 * Measures an `up` that enables authentication. The cluster already has users, so the plan reads a snapshot. All
 * members have watches, so they restart.
 */
async function enableAuth(cluster: LargeCluster, report: Report): Promise<void> {
  const { stopMs, startMs } = (bare.restart ??= await restartFollower(cluster));
  bare.saveMs ??= await saveSnapshot(cluster);

  const { auth } = cluster.clients[0]!;
  await auth.authDisable();
  const measured = await report.measureCommand("up --yes", "up, enable auth");
  await report.add(measured, bare.saveMs + MEMBERS * (stopMs + startMs));
  if (!(await auth.authStatus()).enabled) report.fail("up has not enabled authentication");
}

async function backup(cluster: LargeCluster, report: Report): Promise<void> {
  const { project } = cluster;
  let bareMs = 0;
  bare.saveMs = await saveSnapshot(cluster, async (file) => {
    bareMs += (await runTool(project, project.etcd.etcdutl!, "snapshot", "status", file)).tookMs;
    bareMs += (await runTool(project, "gzip", "-1", "--keep", file)).tookMs;
    rmSync(`${file}.gz`);
  });
  bareMs += bare.saveMs;

  const measured = await report.measureCommand("backup take");
  await report.add(measured, bareMs);
  report.compare(measured.label, measured.tookMs, "the bare tools", bareMs);
}

/** The users differ from those in the backup, so the restore must write them into its copy. */
async function restoreWithNewUser(cluster: LargeCluster, report: Report): Promise<void> {
  const { auth } = cluster.clients[0]!;
  await ensureBackup(cluster, report);
  await auth.userAdd({ name: NEW_USER, options: { no_password: true } });

  await restore(cluster, report, "restore, new user");
  if (!(await auth.userList()).users.includes(NEW_USER)) report.fail("the restore has deleted the new user");
}

async function restore(cluster: LargeCluster, report: Report, label = "restore"): Promise<void> {
  const source = await ensureBackup(cluster, report);
  const saveMs = (bare.saveMs ??= await saveSnapshot(cluster));
  if (bare.restartAll === undefined) {
    bare.restartAll = await report.measure("stop and start", () => restartAll(cluster));
    await report.add(bare.restartAll);
  }
  const plain = bare.restartAll;

  const { measured, replaced } = await measureRestore(cluster, report, { source, label });
  if (replaced === undefined) return report.add(measured);

  const { output } = measured.command!;
  const undo = await checkUndo(cluster, output, replaced).catch((error: unknown) => {
    printRow(measured);
    throw error;
  });

  await report.add(measured, undo.restoreMs && saveMs + MEMBERS * undo.restoreMs + plain.tookMs, undo);
  log(
    `outage of ${seconds(measured.pauseMs)}: ${(measured.pauseMs / plain.pauseMs).toFixed(2)} × stop and start`,
  );
  log(`the undo has ${replaced.length - undo.lost.length} of ${replaced.length} replaced writes`);
  if (undo.problems.length > 0) report.fail("lost write in the undo", undo.problems);
}

/**
 * Restores the same backup with this checkout, and then with `BASELINE`. This order favors `BASELINE`, because a
 * restore compacts the history of the data that the next one saves as its undo.
 */
async function compareRestores(cluster: LargeCluster, report: Report): Promise<void> {
  const source = await ensureBackup(cluster, report);
  const run = async (label: string, checkout?: string): Promise<Measurement> => {
    const { measured } = await measureRestore(cluster, report, { source, label, checkout });
    await report.add(measured);
    return measured;
  };

  const ours = await run("restore, this checkout");
  const theirs = await run("restore, BASELINE", BASELINE);
  report.compare("restore", ours.tookMs, "BASELINE", theirs.tookMs);
  report.compare("outage", ours.pauseMs, "BASELINE", theirs.pauseMs);
}

/** @returns the measurement, and the writes that the restore has replaced, unless it has failed */
async function measureRestore(
  { load }: LargeCluster,
  report: Report,
  { source, label, checkout }: { source: string; label: string; checkout?: string | undefined },
): Promise<{ measured: Measurement; replaced?: AcknowledgedWrite[] }> {
  // An earlier step may have restored the same backup.
  const measured = await report.measureCommand(
    `restore --yes --start-over --from ${source}`,
    label,
    checkout,
  );
  const restored = Number(/its revision is now (\d+)/.exec(measured.command!.output)?.[1]);
  if (Number.isNaN(restored)) return { measured };

  const saved = parseBackupName(source)!.revision;
  const replaced = load.acknowledged.filter(
    (write) => write.revision > saved && write.revision < restored && !report.excused.has(write),
  );
  for (const write of replaced) report.excused.add(write);
  return { measured, replaced };
}

async function maintain(cluster: LargeCluster, report: Report): Promise<void> {
  await ensureBackup(cluster, report);
  log("deleting half of the keys, and compacting");
  await fragment(cluster.clients[0]!, cluster.sizeMB);
  // The compaction has only waited for one member.
  for (const { maintenance } of cluster.clients) {
    const isFragmented = async (): Promise<boolean> => {
      const { dbSize, dbSizeInUse } = await maintenance.status();
      return Number(dbSizeInUse) < Number(dbSize) / 2;
    };
    await pollUntil(isFragmented, { timeoutMs: 30_000, intervalMs: 200 });
  }

  const measured = await report.measureCommand("maintain");
  // A defragmentation copies what is in use, so a second one does the same work.
  const defragMs = await cluster.etcdctl((await cluster.followers()).slice(0, 1), "defrag");
  await report.add(measured, MEMBERS * defragMs);
}

async function ensureBackup(cluster: LargeCluster, report: Report): Promise<string> {
  if (newestBackup(cluster, "regular") === undefined) await backup(cluster, report);
  const name = newestBackup(cluster, "regular");
  if (name === undefined) throw new Error("no backup found");
  return name;
}

/** @returns the time of `etcdctl snapshot save`, without that of `use` */
async function saveSnapshot(cluster: LargeCluster, use?: (file: string) => Promise<void>): Promise<number> {
  const file = join(cluster.project.folder, "snapshot.db");
  const tookMs = await cluster.etcdctl((await cluster.followers()).slice(0, 1), "snapshot", "save", file);
  await use?.(file);
  rmSync(file);
  return tookMs;
}

async function restartFollower(cluster: LargeCluster): Promise<{ stopMs: number; startMs: number }> {
  const members = (await cluster.followers()).slice(0, 1);
  const beganMs = performance.now();
  await cluster.stop(members);
  const stoppedMs = performance.now();
  await cluster.start(members);
  return { stopMs: stoppedMs - beganMs, startMs: performance.now() - stoppedMs };
}

/** Stops the leader last, like a restore. Otherwise, it could wait for a stopping follower to take over. */
async function restartAll(cluster: LargeCluster): Promise<undefined> {
  const members = cluster.running;
  await cluster.stop(await cluster.followers());
  await cluster.stop(cluster.running);
  await cluster.start(members);
}
