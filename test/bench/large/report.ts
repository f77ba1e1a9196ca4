import type { WriteCheck } from "../../support/load/write-check";
import type { AcknowledgedWrite } from "../../support/load/write-program";
import { printCells } from "../measure";
import { MEMBERS, type LargeCluster } from "./cluster";
import { log, runCommand, seconds, type CommandResult } from "./programs";

const HEAD = ["exit", "time", "bare tools", "pause", "slowest", "failed", "lost", "memory", "silence"];
const SHOWN_LINES = 12;

export interface Measurement {
  readonly label: string;
  readonly command: CommandResult | undefined;
  readonly tookMs: number;
  /** The longest time in which no member acknowledged a write. */
  readonly pauseMs: number;
  readonly slowestMs: number;
  readonly failed: number;
}

/** Measures what the writer sees, prints the rows, and collects the reasons for the run to fail. */
export class Report {
  readonly failures: string[] = [];
  /** Comparisons, which are printed below the table. */
  readonly ratios: string[] = [];
  /** Writes that the cluster need not have, because a restore replaced them or their loss was already reported. */
  readonly excused = new Set<AcknowledgedWrite>();

  constructor(private readonly cluster: LargeCluster) {
    printCells(["measured", ...HEAD]);
    printCells(["---", ...HEAD.map(() => "--:")]);
  }

  async measure(label: string, work: () => Promise<CommandResult | undefined>): Promise<Measurement> {
    const { load } = this.cluster;
    await this.cluster.settle();
    const fromMs = Date.now();
    const command = await work();
    const tookMs = Date.now() - fromMs;
    if (command !== undefined && command.code !== 0) {
      this.fail(
        `${label} exited with ${command.code}`,
        command.output.trimEnd().split("\n").slice(-SHOWN_LINES),
      );
    }

    // etcd continues a hash after its client has given up.
    await this.cluster.settle();
    const writes = load.records.filter(({ sentMs }) => sentMs >= fromMs);
    return {
      label,
      command,
      tookMs,
      pauseMs: load.longestGapMs(fromMs, writes.at(-1)?.atMs ?? Date.now()),
      slowestMs: writes.reduce((slowest, { sentMs, atMs }) => Math.max(slowest, atMs - sentMs), 0),
      failed: writes.filter((write) => "reason" in write).length,
    };
  }

  measureCommand(line: string, label = line, checkout?: string): Promise<Measurement> {
    return this.measure(label, () => runCommand(this.cluster.project, line, checkout));
  }

  /** Checks that every member has all acknowledged writes, and prints the row. */
  async add(measured: Measurement, bareMs?: number, undo?: WriteCheck): Promise<void> {
    const { load, running } = this.cluster;
    if (running.length < MEMBERS) {
      printRow(measured, bareMs);
      throw new Error(
        `cannot check the writes after ${measured.label}: ${running.length} members are running`,
      );
    }

    const { lost, problems } = await load.check(
      load.acknowledged.filter((write) => !this.excused.has(write)),
    );
    for (const write of lost) this.excused.add(write);
    printRow(measured, bareMs, lost.length + (undo?.lost.length ?? 0));
    if (problems.length > 0) this.fail(`lost write after ${measured.label}`, problems);
  }

  compare(label: string, ms: number, otherLabel: string, otherMs: number): void {
    const line = `${label}: ${seconds(ms)}, ${(ms / otherMs).toFixed(2)} × ${otherLabel} (${seconds(otherMs)})`;
    this.ratios.push(line);
    log(line);
  }

  fail(failure: string, details: readonly string[] = []): void {
    this.failures.push(failure);
    console.log([`FAILED: ${failure}`, ...details].join("\n    "));
  }
}

export function printRow(measured: Measurement, bareMs?: number, lost?: number): void {
  const { label, command, tookMs, pauseMs, slowestMs, failed } = measured;
  const cells = [
    command && (command.code ?? "killed"),
    seconds(tookMs),
    bareMs && `${(bareMs / 1000).toFixed(2)} s`,
    `${pauseMs} ms`,
    `${slowestMs} ms`,
    failed,
    lost,
    command && `${(command.peakBytes / 1e6).toFixed(0)} MB`,
    command && seconds(command.longestSilenceMs),
  ];
  printCells([label, ...cells.map((cell) => cell ?? "–")]);
}
