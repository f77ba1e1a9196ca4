import { spawn, type ChildProcess } from "node:child_process";
import type { Socket } from "node:net";
import { join } from "node:path";
import { createInterface, type Interface } from "node:readline";
import { unref } from "../background-program";

const PROGRAM = join(__dirname, "aws_calls.py");

export interface Credentials {
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
  readonly sessionToken?: string;
}

/** For requests without a signature. */
export const ANONYMOUS: Credentials = { accessKeyId: "", secretAccessKey: "" };

/** A request with the names of boto3, e.g. `{ service: "s3", operation: "get_object", parameters: {...} }`. */
export interface AwsCall {
  readonly service: string;
  readonly operation: string;
  readonly parameters?: Readonly<Record<string, unknown>>;
  /** @default - the environment's */
  readonly credentials?: Credentials;
  /** Sends the request through the VPC's gateway endpoint for S3. @default false */
  readonly fromVpc?: boolean;
}

/** The response. The content of objects is a string. */
export type AwsAnswer =
  | { readonly ok: true; readonly response: Readonly<Record<string, unknown>> }
  | { readonly ok: false; readonly code: string; readonly message: string };

/** A Python process with boto3 that is reused, because starting it takes 0.5 s, but a request only 10 ms. */
export class BotoSession {
  private readonly child: ChildProcess;
  private readonly answers: AsyncIterator<string>;
  private last: Promise<unknown> = Promise.resolve();

  /** @param command wraps a command, so that it runs in the right namespace */
  constructor(
    python: string,
    region: string,
    env: NodeJS.ProcessEnv,
    command: (words: readonly string[]) => readonly [string, ...string[]],
  ) {
    const [program, ...args] = command([python, PROGRAM, region]);
    this.child = spawn(program, args, { env, stdio: ["pipe", "pipe", "inherit"] });
    const lines: Interface = createInterface({ input: this.child.stdout! });
    this.answers = lines[Symbol.asyncIterator]();
    unref(this.child);
  }

  /** Responses have the order of the requests. */
  call(call: AwsCall): Promise<AwsAnswer> {
    const answer = this.last.then(() => this.ask(call));
    this.last = answer.catch(() => undefined);
    return answer;
  }

  private async ask(call: AwsCall): Promise<AwsAnswer> {
    const stdout = this.child.stdout as Socket;
    // This process must not exit while it waits for a response.
    stdout.ref();
    this.child.stdin!.write(`${JSON.stringify(call)}\n`);
    const line = await this.answers.next();
    stdout.unref();
    if (line.done === true) throw new Error(`boto3 ended while it was asked for ${call.operation}`);
    return JSON.parse(line.value) as AwsAnswer;
  }
}
