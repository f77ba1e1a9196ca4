import { setTimeout as sleep } from "node:timers/promises";
import type { TlsFiles } from "../load/etcd-connection";
import { JsonProgram, programWords } from "../load/json-program";
import type { NetworkNamespace } from "../network/network-namespace";
import { HANG_MS } from "../timeouts";

const POLL_MS = 100;

export interface HealthWatchOptions {
  readonly endpoints: readonly string[];
  readonly tls: TlsFiles;
}

export interface HealthStatus {
  readonly endpoint: string;
  readonly isHealthy: boolean;
  /** Empty if the member is healthy. */
  readonly reason: string;
  readonly atMs: number;
}

/** Records the health that each member reports over time. */
export class HealthWatch {
  private readonly program: JsonProgram<HealthStatus>;

  /** Exits with the namespace or with this process. */
  constructor(namespace: NetworkNamespace, options: HealthWatchOptions) {
    const wrap = (words: readonly string[]) => namespace.command(words, "/");
    this.program = new JsonProgram(programWords(wrap, "lab/health-watch-program.ts", options));
  }

  last(endpoint: string): HealthStatus | undefined {
    return this.program.lines.findLast((status) => status.endpoint === endpoint);
  }

  /**
   * Waits until all these endpoints are healthy at the same time. Returns when the last one became healthy.
   * @throws Error with the last response of each endpoint
   */
  async healthy(endpoints: readonly string[]): Promise<number> {
    const until = Date.now() + HANG_MS;
    for (;;) {
      const statuses = endpoints.map((endpoint) => this.last(endpoint));
      if (statuses.every((status) => status?.isHealthy))
        return Math.max(...statuses.map((status) => status?.atMs ?? 0));
      if (Date.now() > until) break;
      await sleep(POLL_MS);
    }
    const statuses = endpoints.map((endpoint) => `${endpoint}: ${this.describe(endpoint)}`);
    throw new Error(`not all healthy after ${HANG_MS / 1000} s:\n${statuses.join("\n")}`);
  }

  stop(): Promise<void> {
    return this.program.stop();
  }

  private describe(endpoint: string): string {
    const status = this.last(endpoint);
    if (status === undefined) return "no response yet";
    return status.isHealthy ? "healthy" : status.reason;
  }
}
