import { closeSync, openSync, readFileSync } from "node:fs";
import { StringDecoder } from "node:string_decoder";

/** Reads the lines of a file that is still being written. */
export class LineReader {
  private readonly file: number;
  private readonly decoder = new StringDecoder("utf8");
  private rest = "";

  constructor(
    path: string,
    private readonly onLine: (line: string) => void,
  ) {
    this.file = openSync(path, "r");
  }

  /** Calls `onLine` for each line that was completed since the last call. */
  read(): void {
    // With a descriptor, `readFileSync` continues where the last call ended.
    const lines = (this.rest + this.decoder.write(readFileSync(this.file))).split("\n");
    this.rest = lines.pop() ?? "";
    lines.forEach(this.onLine);
  }

  /** Calls `onLine` for the remaining lines, including a last line without a line break. */
  end(): void {
    this.read();
    if (this.rest !== "") this.onLine(this.rest);
  }

  close(): void {
    closeSync(this.file);
  }
}
