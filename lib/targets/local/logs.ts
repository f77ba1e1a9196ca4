import { createReadStream, existsSync, statSync } from "node:fs";
import { relative } from "node:path";
import { ExternalError } from "../../common/errors";
import { explainSystemError } from "../../common/messages";
import { pause } from "../../common/poll";
import { readPart } from "../../common/read-part";
import type { LogRequest } from "../target";

const POLL_MS = 200;
/** Maximum number of bytes to read from the end of a log file when showing its last lines. */
const TAIL_BYTES = 1024 * 1024;

/** Streams a local member's log file. With `since`, the rotated file `FILE.1` is read first. */
export async function* readLog(
  file: string,
  { since, lastLines, follow, signal }: LogRequest,
): AsyncGenerator<Buffer> {
  if (!existsSync(file)) {
    throw new ExternalError(`${relative("", file)} not found`, {
      remedy: "the member has not run in this folder; for a different cluster, use --cluster FILE",
    });
  }

  try {
    if (since !== undefined && existsSync(`${file}.1`)) yield* createReadStream(`${file}.1`);

    let { ino } = statSync(file);
    let start = since === undefined ? startOfLast(lastLines, file) : 0;
    do {
      const now = statSync(file, { throwIfNoEntry: false });
      if (now === undefined) continue;
      // Starting the member may rename the log to `FILE.1`, and create a new one.
      if (now.ino !== ino || now.size < start) [ino, start] = [now.ino, 0];
      for await (const chunk of createReadStream(file, { start }) as AsyncIterable<Buffer>) {
        start += chunk.length;
        yield chunk;
      }
    } while (follow && (await pause(POLL_MS, signal)));
  } catch (error) {
    throw explainSystemError("cannot read the log", error);
  }
}

/** Returns the byte offset at which the last `count` lines of a file begin. Looks back at most `TAIL_BYTES`. */
function startOfLast(count: number, file: string): number {
  const start = Math.max(0, statSync(file).size - TAIL_BYTES);
  const tail = readPart(file, start, TAIL_BYTES);
  const lines = tail.toString("latin1").split(/(?<=\n)/);
  return start + lines.slice(0, -count).join("").length;
}
