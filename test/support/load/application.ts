import { readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { expect, onTestFinished } from "vitest";
import { parseCluster } from "../../../lib/cluster/define";
import type { Driver } from "../drivers/driver";
import { WAIT } from "../timeouts";
import type { ApplicationEvent } from "./application-program";
import { JsonProgram, programWords } from "./json-program";

/** A running application that writes and watches on the first member, which need not exist yet. */
export class Application {
  private readonly program: JsonProgram<ApplicationEvent>;

  /** @param name the client whose certificate in `pki/` it uses */
  constructor({ folder, tls: operator, wrap }: Pick<Driver, "folder" | "tls" | "wrap">, name: string) {
    const [first] = parseCluster(readFileSync(join(folder, "cluster.yaml"), "utf8")).members;
    const files = join(dirname(operator.certFile), name);
    const tls = { caFile: operator.caFile, certFile: `${files}.crt`, keyFile: `${files}.key` };
    this.program = new JsonProgram(
      programWords(wrap, "load/application-program.ts", { endpoint: first!.clientUrl, tls }),
    );
    onTestFinished(() => this.stop());
  }

  /** Waits until each of these things happens, from now on. */
  async next(...kinds: readonly ApplicationEvent["kind"][]): Promise<void> {
    const start = this.program.lines.length;
    const missing = () =>
      kinds.filter((kind) => !this.program.lines.slice(start).some((one) => one.kind === kind));
    await expect.poll(missing, WAIT).toEqual([]);
  }

  /** How many watches it has opened. */
  get watches(): number {
    return this.program.lines.filter(({ kind }) => kind === "watching").length;
  }

  /** How many of its writes and watches were denied. */
  get denials(): number {
    return this.program.lines.filter(({ kind }) => kind.endsWith("denied")).length;
  }

  /** The keys that its watches have reported. */
  get seen(): string[] {
    return this.program.lines.flatMap((event) => (event.kind === "saw" ? event.key : []));
  }

  stop(): Promise<void> {
    return this.program.stop();
  }
}
