import { randomUUID } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import { runProgram } from "../../../lib/common/run-program";
import { HANG_MS } from "../timeouts";
import type { TlsFiles } from "./etcd-connection";
import { JsonProgram, programWords, type Wrap } from "./json-program";
import type { Reading, ReadOptions } from "./read-program";
import { checkWrites, type WriteCheck } from "./write-check";
import type { AcknowledgedWrite, WriteOptions, WriteRecord } from "./write-program";

const POLL_MS = 100;
const SHOWN_FAILURES = 5;

interface WriteLoadOptions extends Omit<WriteOptions, "prefix"> {
  /** Endpoints of all members. */
  readonly endpoints: readonly string[];
  /** @default - plain HTTP */
  readonly tls?: TlsFiles;
  /** @default - the namespace of this process */
  readonly wrap?: Wrap;
}

/** A client that writes continuously, and can check whether the cluster has all acknowledged writes. */
export class WriteLoad {
  private readonly writer: JsonProgram<WriteRecord>;
  private readonly wrap: Wrap;
  private options: WriteOptions;

  constructor({ wrap = (words) => words, ...options }: WriteLoadOptions) {
    this.wrap = wrap;
    this.options = { ...options, prefix: `/load/${randomUUID().slice(0, 8)}/` };
    this.writer = new JsonProgram(programWords(wrap, "load/write-program.ts", this.options));
  }

  /** Acknowledged and failed writes, in the order of their responses. */
  get records(): readonly WriteRecord[] {
    return this.writer.lines;
  }

  /** In the order of their acknowledgments. */
  get acknowledged(): AcknowledgedWrite[] {
    return this.writer.lines.filter((record) => "revision" in record);
  }

  /** Writes to these members from now on, and checks them. */
  setEndpoints(endpoints: readonly string[]): void {
    if (endpoints.join() === this.options.endpoints.join()) return;
    this.options = { ...this.options, endpoints };
    this.writer.send(endpoints);
  }

  /** Waits for acknowledgments of `count` writes that were sent after this time. Returns the time of the last one. */
  async acknowledgedAfter(timeMs: number, count = 1): Promise<number> {
    const deadlineMs = Date.now() + HANG_MS;
    for (;;) {
      const found = this.acknowledged.filter(({ sentMs }) => sentMs >= timeMs)[count - 1];
      if (found !== undefined) return found.atMs;
      if (!this.writer.isRunning) throw new Error("the write load has ended");
      if (Date.now() > deadlineMs)
        throw new Error(`lost quorum: no acknowledged write in ${HANG_MS / 1000} s:\n${this.failures()}`);
      await sleep(POLL_MS);
    }
  }

  /** The longest time without an acknowledged write between two points in time. */
  longestGapMs(fromMs: number, toMs: number): number {
    const times = this.acknowledged.map(({ atMs }) => atMs).filter((atMs) => atMs > fromMs && atMs < toMs);
    return Math.max(...[...times, toMs].map((atMs, index) => atMs - (times[index - 1] ?? fromMs)));
  }

  /**
   * Reads all written keys from every member, and checks them.
   * @param acknowledged the writes that must exist. Later ones may not be part of the read.
   * @param cluster a different cluster to read from
   * @throws Error if no linearizable read succeeds in time
   */
  async check(
    acknowledged: readonly AcknowledgedWrite[] = this.acknowledged,
    cluster?: Pick<WriteOptions, "endpoints" | "tls">,
  ): Promise<WriteCheck> {
    const options: ReadOptions = { ...this.options, ...cluster, timeoutMs: HANG_MS };
    const [file, ...args] = programWords(this.wrap, "load/read-program.ts", options);
    const { failure, stdout, stderr } = await runProgram(file, args, { timeoutMs: 3 * HANG_MS });
    if (failure !== undefined) throw new Error(`cannot read what the load wrote: ${failure}\n${stderr}`);
    return checkWrites(acknowledged, JSON.parse(stdout) as Reading);
  }

  stop(): Promise<void> {
    return this.writer.stop();
  }

  private failures(): string {
    const failures = this.writer.lines.flatMap((record) =>
      "reason" in record ? [`${record.endpoint}: ${record.reason}`] : [],
    );
    return failures.slice(-SHOWN_FAILURES).join("\n");
  }
}
