import { spawn, type ChildProcess } from "node:child_process";
import { once } from "node:events";
import type { Socket } from "node:net";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { unref } from "../../background-program";
import type { NetworkNamespace } from "../../network/network-namespace";
import type { Answer, Command } from "./protocol";

const LOADER = join(__dirname, "../../../../bin/run.js");
const PROGRAM = join(__dirname, "ec2-services-program.ts");

/** A program in the namespace. It exits with the namespace. */
export class ProgramSession {
  private readonly answers: AsyncIterator<string>;
  private last: Promise<unknown> = Promise.resolve();

  private constructor(private readonly child: ChildProcess) {
    this.answers = createInterface({ input: child.stdout! })[Symbol.asyncIterator]();
    // Write errors are reported as a missing response.
    child.stdin!.on("error", () => undefined);
    unref(child);
  }

  static start(namespace: NetworkNamespace): ProgramSession {
    const [file, ...args] = namespace.command([process.execPath, LOADER, PROGRAM], __dirname);
    return new ProgramSession(spawn(file, args, { stdio: ["pipe", "pipe", "inherit"] }));
  }

  /**
   * Responses have the order of the commands.
   * @throws Error with the program's message
   */
  send(command: Command): Promise<void> {
    const answer = this.last.then(() => this.exchange(command));
    this.last = answer.catch(() => undefined);
    return answer;
  }

  async stop(): Promise<void> {
    if (this.child.exitCode !== null || this.child.signalCode !== null) return;
    this.child.ref();
    const exit = once(this.child, "exit");
    this.child.stdin!.end();
    await exit;
  }

  private async exchange(command: Command): Promise<void> {
    const stdout = this.child.stdout as Socket;
    // This process must not exit while it waits.
    stdout.ref();
    this.child.stdin!.write(`${JSON.stringify(command)}\n`);
    const line = await this.answers.next();
    stdout.unref();
    if (line.done === true)
      throw new Error(`the EC2 services exited before they responded to "${command.kind}"`);
    const { error } = JSON.parse(line.value) as Answer;
    if (error !== undefined) throw new Error(`the EC2 services failed to run "${command.kind}": ${error}`);
  }
}
