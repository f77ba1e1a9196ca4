interface Terminal {
  /** Whether to use ANSI colors. */
  readonly color: boolean;
  /** Width of the terminal in characters. @default - undefined if the stream is not a terminal */
  readonly columns: number | undefined;
  /** Whether lines can be redrawn in place. */
  readonly canRedraw: boolean;
}

/**
 * Detects a stream's width, and whether it supports colors and redrawing.
 *
 * @see https://no-color.org and https://force-color.org; FORCE_COLOR takes precedence, as in Node.
 */
export function terminalOf(
  stream: Pick<NodeJS.WriteStream, "isTTY" | "columns">,
  env: NodeJS.ProcessEnv = process.env,
): Terminal {
  // `isTTY` is undefined for other streams, although the type does not include it.
  const canRedraw = stream.isTTY ? env["TERM"] !== "dumb" : false;
  return {
    color: wantsColor(env) ?? canRedraw,
    columns: stream.isTTY ? stream.columns : undefined,
    canRedraw,
  };
}

function wantsColor({ FORCE_COLOR, NO_COLOR }: NodeJS.ProcessEnv): boolean | undefined {
  // Empty variables are ignored.
  if (FORCE_COLOR !== undefined && FORCE_COLOR !== "") return !["0", "false"].includes(FORCE_COLOR);
  return NO_COLOR !== undefined && NO_COLOR !== "" ? false : undefined;
}

/** Escape sequence that hides the cursor: https://invisible-island.net/xterm/ctlseqs/ctlseqs.html */
const HIDE_CURSOR = "\u001b[?25l";
const SHOW_CURSOR = "\u001b[?25h";
/** Escape sequence that turns off line wrapping, so that each line takes one row of the terminal. */
const CUT_LINES = "\u001b[?7l";
const WRAP_LINES = "\u001b[?7h";
const ERASE_LINE_END = "\u001b[K";

/** The height of a VT100, for terminals that report 0 rows, as serial consoles and `script` do. */
const DEFAULT_ROWS = 24;

/**
 * A block of terminal lines that is redrawn in place, e.g. to show progress. Nothing else may be printed between `draw`
 * and `clear`.
 */
export class LiveLines {
  private rows = 0;
  private isDrawing = false;
  private readonly restore = (): void => {
    this.stream.write(WRAP_LINES + SHOW_CURSOR);
  };

  constructor(private readonly stream: NodeJS.WriteStream) {}

  /** Draws `lines` in place of the previously drawn ones. Lines beyond the terminal's height are omitted. */
  draw(lines: readonly string[]): void {
    if (!this.isDrawing) {
      this.isDrawing = true;
      this.stream.write(HIDE_CURSOR + CUT_LINES);
      // Shows the cursor again if the program exits early.
      process.once("exit", this.restore);
    }
    const shown = lines.slice(0, Math.max(1, (this.stream.rows || DEFAULT_ROWS) - 1));
    this.stream.moveCursor(0, -this.rows);
    this.stream.write(`\r${shown.map((line) => `${line}${ERASE_LINE_END}\n`).join("")}`);
    this.stream.clearScreenDown();
    this.rows = shown.length;
  }

  /** Erases the drawn lines from the terminal, and shows the cursor again. */
  clear(): void {
    if (!this.isDrawing) return;
    this.draw([]);
    this.isDrawing = false;
    process.off("exit", this.restore);
    this.restore();
  }
}

/** Runs `watch` until the signal aborts or standard output is closed (`| head`). */
export async function untilOutputCloses<T>(
  signal: AbortSignal,
  watch: (signal: AbortSignal) => Promise<T>,
): Promise<T> {
  const closed = new AbortController();
  const stop = (): void => closed.abort();
  process.stdout.once("error", stop);
  try {
    return await watch(AbortSignal.any([signal, closed.signal]));
  } finally {
    process.stdout.off("error", stop);
  }
}
