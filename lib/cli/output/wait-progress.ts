import { createColors } from "picocolors";
import { oneLine } from "../../common/messages";
import type { WaitDisplay } from "../../operations/verify";
import type { ClusterConnection, ProgressEvent } from "../../verification";
import { renderProgress } from "../../verification/printers/table";
import { LiveLines, terminalOf } from "./terminal";

/** Frames of the progress spinner, copied from `dots` in https://github.com/sindresorhus/cli-spinners */
const FRAMES = ["⠋", "⠙", "⠹", "⠸", "⠼", "⠴", "⠦", "⠧", "⠇", "⠏"] as const;
const FRAME_MS = 80;

/**
 * Starts a progress display on stderr while waiting for members to become healthy. On a terminal, it redraws one line
 * per member in place. Otherwise, it prints a line whenever a member's state changes.
 */
export function showWait(connection: ClusterConnection, waitMs: number): WaitDisplay {
  const stream = process.stderr;
  const terminal = terminalOf(stream);
  if (!terminal.canRedraw) return logChanges(stream);

  // Endpoints without a member name are added by their first event.
  const names = connection.expectation?.members.map(({ name }) => name) ?? [];
  const board = new MemberBoard(names, waitMs, terminal.color);
  const live = new LiveLines(stream);
  const redraw = (): void => live.draw(board.lines(performance.now()));

  redraw();
  const timer = setInterval(redraw, FRAME_MS);
  return {
    onProgress: (event) => {
      board.update(event);
      redraw();
    },
    end: () => {
      clearInterval(timer);
      live.clear();
    },
  };
}

function logChanges(stream: NodeJS.WriteStream): WaitDisplay {
  const reported = new Set<string>();
  return {
    onProgress: (event) => {
      // A member that is healthy at once needs no line.
      if (event.healthy && !reported.has(event.endpoint)) return;
      reported.add(event.endpoint);
      stream.write(`${renderProgress(event)}\n`);
    },
    end: () => undefined,
  };
}

type Row = Pick<ProgressEvent, "state" | "healthy" | "elapsedMs">;

export class MemberBoard {
  private readonly rows: Map<string, Row>;
  private readonly colors: ReturnType<typeof createColors>;

  constructor(
    members: readonly string[],
    private readonly waitMs: number,
    color: boolean,
    private readonly began: number = performance.now(),
  ) {
    this.rows = new Map(
      members.map((member) => [member, { state: "connecting", healthy: false, elapsedMs: 0 }]),
    );
    this.colors = createColors(color);
  }

  update({ member, state, healthy, elapsedMs }: ProgressEvent): void {
    this.rows.set(member, { state: oneLine(state), healthy, elapsedMs });
  }

  /** Returns the lines of the progress display: the state of each member, then a summary. */
  lines(now: number): string[] {
    const rows = [...this.rows];
    const width = Math.max(0, ...rows.map(([member]) => member.length));
    const members = rows.map(([member, row]) => this.line(oneLine(member).padEnd(width), row, now));
    return [...members, this.summary(now)];
  }

  private line(member: string, { state, healthy, elapsedMs }: Row, now: number): string {
    const { green, yellow, dim } = this.colors;
    return healthy
      ? `${green("✓")} ${member}  ${state} ${dim(`after ${seconds(elapsedMs)}`)}`
      : `${yellow(frame(now))} ${member}  ${state} ${dim(`for ${seconds(now - this.began - elapsedMs)}`)}`;
  }

  private summary(now: number): string {
    const all = [...this.rows.values()];
    const healthy = all.filter((row) => row.healthy).length;
    const isPending = all.length === 0 || healthy < all.length;
    const of = all.length === 0 ? "" : `${healthy} of ${all.length} healthy, `;
    const time = `${seconds(now - this.began)} of ${seconds(this.waitMs)}`;
    return this.colors.dim(isPending ? `  ${of}waiting ${time}` : `${frame(now)} all checks, ${time}`);
  }
}

const frame = (now: number): string => FRAMES[Math.floor(now / FRAME_MS) % FRAMES.length] ?? "";

const seconds = (ms: number): string => `${Math.floor(Math.max(0, ms) / 1000)}s`;
