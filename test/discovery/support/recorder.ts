import { spawn, type ChildProcess } from "node:child_process";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import { now } from "../fault-matrix/support/protocol";

/** An event of a key in etcd. */
export interface KeyEvent {
  readonly revision: number;
  readonly type: "put" | "delete";
  readonly key: string;
  /** When the first member reported it. */
  readonly at: number;
}

/** Command line of etcdctl for one member. */
interface Etcdctl {
  readonly program: string;
  readonly args: readonly string[];
  readonly env: Readonly<Record<string, string | undefined>>;
}

const running = new Set<ChildProcess>();
process.on("exit", () => running.forEach((child) => child.kill("SIGKILL")));

/** Output of `etcdctl watch -w json`, without the numbers that JSON.parse would round. */
interface WatchResponse {
  readonly CompactRevision: number;
  readonly Events:
    | readonly {
        readonly type?: number;
        readonly kv: { readonly key: string; readonly mod_revision: number };
      }[]
    | null;
}

/**
 * History of the keys below a prefix, as etcdctl reports it at each member. It is independent of this project, and
 * continues while members are down.
 */
export class Recorder {
  private readonly byRevision = new Map<string, KeyEvent>();
  private ordered: KeyEvent[] | undefined;
  private isStopped = false;

  constructor(
    private readonly prefix: string,
    members: readonly Etcdctl[],
  ) {
    for (const member of members) void this.watch(member);
  }

  /** Ordered by revision; several events of one revision as they were received. */
  get history(): readonly KeyEvent[] {
    this.ordered ??= [...this.byRevision.values()].sort((one, other) => one.revision - other.revision);
    return this.ordered;
  }

  stop(): void {
    this.isStopped = true;
    for (const child of this.children) child.kill("SIGKILL");
  }
  private readonly children = new Set<ChildProcess>();

  private async watch({ program, args, env }: Etcdctl): Promise<void> {
    let next = 1;
    while (!this.isStopped) {
      const words = ["watch", "--prefix", `--rev=${next}`, "-w", "json", ...args, this.prefix];
      const child = spawn(program, words, { env, stdio: ["ignore", "pipe", "ignore"] });
      running.add(child);
      this.children.add(child);
      createInterface({ input: child.stdout }).on("line", (line) => {
        const { CompactRevision, Events } = JSON.parse(line) as WatchResponse;
        // Another member has reported the compacted events.
        next = Math.max(next, CompactRevision);
        for (const { type, kv } of Events ?? []) {
          this.add(kv.mod_revision, type === 1 ? "delete" : "put", Buffer.from(kv.key, "base64").toString());
          next = kv.mod_revision + 1;
        }
      });
      await new Promise((resolve) => child.once("close", resolve));
      running.delete(child);
      this.children.delete(child);
      // The watch ended because of a compaction or an invalid token.
      await sleep(100);
    }
  }

  private add(revision: number, type: KeyEvent["type"], key: string): void {
    const id = `${revision} ${key}`;
    if (this.byRevision.has(id)) return;
    this.byRevision.set(id, { revision, type, key, at: now() });
    this.ordered = undefined;
  }
}
