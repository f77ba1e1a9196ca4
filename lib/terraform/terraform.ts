import { spawn, type ChildProcess } from "node:child_process";
import { once } from "node:events";
import { closeSync, existsSync, openSync } from "node:fs";
import { join, resolve } from "node:path";
import { stripVTControlCharacters } from "node:util";
import { ExternalError } from "../common/errors";
import { runProgram } from "../common/run-program";
import { Configuration } from "./configuration";
import { failureAdvice } from "./failure-advice";
import {
  parseMessage,
  plannedChange,
  type TerraformDiagnostic,
  type PlanJson,
  type PlannedChange,
} from "./json-output";
import { LineReader } from "./line-reader";
import { errorTexts, MessageFormatter, protectedResources } from "./messages";
import { parseOutputJson } from "./state";
import { readStepError, stepEnvironment } from "./step-error";
import { terraformBinary } from "./terraform-binary";

/** How many of Terraform's last plain-text (non-JSON) output lines are kept, to print them if it fails. */
const KEPT_LINES = 60;

/** The progress messages to print while `terraform init` or `terraform plan` has produced no output yet. */
const WAITING: Readonly<Record<string, string>> = {
  init: "waiting for Terraform to install and start its providers",
  plan: "waiting for Terraform to read the deployed resources",
};
const LONG_SILENCE_MS = 2000;

/** How often Terraform's log file is polled for new lines to print. */
const OUTPUT_INTERVAL_MS = 50;

interface TerraformOptions {
  /** Folder of the synthesized configuration. */
  readonly folder: string;
  /** Folder for the plan and the logs. @default - `folder` */
  readonly runFolder?: string;
  /** Environment variables for Terraform, in addition to those of this process. @default {} */
  readonly env?: NodeJS.ProcessEnv;
  /** Print everything that Terraform prints. @default false */
  readonly verbose?: boolean;
  /**
   * Stops Terraform gracefully when aborted, so that it saves its state. An apply that deletes nothing is allowed to
   * finish creating its resources first.
   */
  readonly signal: AbortSignal;
  readonly onLine: (line: string) => void;
}

export interface Plan {
  /** Whether there is anything to apply. */
  readonly hasChanges: boolean;
  readonly summary: string;
  /** The planned resource changes. Omits `terraform_data` resources, which only run cdktf-etcd commands. */
  readonly resources: readonly PlannedChange[];
}

/** Runs Terraform or OpenTofu for a synthesized stack. */
export class Terraform {
  private readonly binary = terraformBinary();
  private readonly formatter: MessageFormatter;
  private readonly runFolder: string;
  private readonly planFile: string;
  private planned: readonly PlannedChange[] = [];
  private targets: readonly string[] = [];
  private variables: NodeJS.ProcessEnv = {};

  constructor(private readonly options: TerraformOptions) {
    this.formatter = new MessageFormatter(options.verbose === true);
    this.runFolder = resolve(options.runFolder ?? options.folder);
    this.planFile = join(this.runFolder, "plan");
  }

  /**
   * Runs `terraform init`, and upgrades the providers if the locked versions are no longer supported.
   *
   * @throws {ExternalError} if the backend or a provider cannot be initialized
   */
  async init(): Promise<void> {
    const args = ["init", "-input=false", "-no-color"];
    let result = await this.run(args);
    // The lock file of an existing cluster can have a provider version that is not supported anymore.
    if (/does not match configured version constraint/.test(result.plain.join(" ").replace(/\s+/g, " "))) {
      result = await this.run([...args, "-upgrade"]);
    }
    if (result.exitCode !== 0) throw this.failure("init", result);
  }

  /** Reads the synthesized configuration. */
  configuration(): Configuration {
    return new Configuration(this.options.folder);
  }

  /** Sets a variable for all later plans. Unlike `-var`, this works if the stack does not declare it. */
  setVariable(name: string, value: string): void {
    this.variables = { ...this.variables, [`TF_VAR_${name}`]: value };
  }

  /** Limits all later plans to these addresses, and to what they depend on. */
  limitPlansTo(addresses: readonly string[]): void {
    this.targets = addresses.map((address) => `-target=${address}`);
  }

  /**
   * Runs `terraform plan`, and saves the plan for {@link apply}.
   *
   * @param args more options of `terraform plan`
   * @throws {ExternalError} if the plan fails
   */
  async plan(args: readonly string[] = []): Promise<Plan> {
    const flags = ["-json", "-input=false", "-detailed-exitcode", `-out=${this.planFile}`];
    const result = await this.run(["plan", ...flags, ...this.targets, ...args]);
    if (result.exitCode !== 0 && result.exitCode !== 2) throw this.failure("plan", result);
    if (this.options.verbose === true) await this.run(["show", "-no-color", this.planFile]);

    const changes = (this.planned = result.changes);
    const [add, change, destroy] = countsOf(changes);
    const counts = `${add} to add, ${change} to change, ${destroy} to destroy`;
    const summary = changes.length === 0 ? "No changes." : `Plan: ${counts}.`;
    return { hasChanges: result.exitCode === 2, resources: changes, summary };
  }

  /** Returns the JSON form of the plan that {@link plan} has created. */
  async planJson(): Promise<PlanJson> {
    return (await this.readJson("show", this.planFile)) as PlanJson;
  }

  /** Reads the stack's outputs from the state. */
  outputs(): Promise<unknown> {
    return this.readJson("output");
  }

  /**
   * Applies the plan that {@link plan} has created.
   *
   * @throws {ExternalError} if a resource or provisioner fails, or the state has changed since the plan
   */
  async apply(): Promise<void> {
    const [added, changed, destroyed] = countsOf(this.planned);
    // A cancelled creation leaves a resource that is tainted, or missing from the state. Both can block the next run.
    const creations = destroyed > 0 ? [] : this.planned.filter(({ action }) => action === "create");
    const result = await this.run(["apply", "-json", "-input=false", this.planFile], creations);
    if (result.exitCode !== 0) throw this.failure("apply", result, readStepError(this.runFolder));

    if (this.planned.length > 0) {
      this.options.onLine(
        `Apply complete! Resources: ${added} added, ${changed} changed, ${destroyed} destroyed.`,
      );
    }
  }

  /**
   * Marks a resource in the state, so that the next apply replaces it. One that is not in the state is ignored.
   *
   * @throws {ExternalError} if the state cannot be changed
   */
  async taint(address: string): Promise<void> {
    const result = await this.run(["taint", "-no-color", "-allow-missing", address]);
    if (result.exitCode !== 0) throw this.failure("taint", result);
  }

  private get env(): NodeJS.ProcessEnv {
    const automation = { CHECKPOINT_DISABLE: "1", TF_IN_AUTOMATION: "1" };
    return {
      ...process.env,
      ...automation,
      ...stepEnvironment(this.runFolder),
      ...this.options.env,
      ...this.variables,
    };
  }

  /**
   * Runs a Terraform command with `-json`, and returns its parsed output. The output is not saved to a log file,
   * because it can contain secrets from the user's stack.
   */
  private async readJson(command: string, ...args: readonly string[]): Promise<unknown> {
    const { folder: cwd, signal } = this.options;
    const { stdout, stderr, failure } = await runProgram(
      this.binary,
      [command, "-json", "-no-color", ...args],
      { cwd, env: this.env, signal },
    );
    if (failure !== undefined) {
      throw this.failure(command, { errors: [], plain: (stderr || failure).split("\n") });
    }
    return parseOutputJson(stdout, `the output of terraform ${command}`, "run the same command again");
  }

  /**
   * Runs a Terraform command and prints its progress. Returns its exit code, errors and planned changes.
   *
   * @param awaited resource changes that should not be interrupted. After Ctrl-C, Terraform keeps running until they
   * are complete, unless the user presses Ctrl-C again.
   */
  private async run(args: readonly string[], awaited: readonly PlannedChange[] = []): Promise<Result> {
    const { verbose, signal } = this.options;
    throwIfInterrupted(signal, args);

    // Later plans are part of a step that has been announced.
    const reason = existsSync(this.planFile) ? undefined : WAITING[args[0] ?? ""];
    const silence = reason === undefined ? undefined : setTimeout(() => onLine(reason), LONG_SILENCE_MS);
    const onLine = (line: string): void => {
      clearTimeout(silence);
      this.options.onLine(line);
    };

    const outputFile = join(this.runFolder, `${args[0] ?? ""}.log`);
    const child = this.start(args, outputFile);

    const pending = new Set(awaited.map(({ address }) => address));
    const cancel = (): boolean => child.killed || child.kill("SIGINT");
    const interrupt = (): void => {
      if (pending.size === 0) cancel();
      if (child.killed) onLine("interrupted: waiting until Terraform has saved its state");
      else onLine("interrupted: finishing the new resources first; to cancel them, press Ctrl-C again");
    };
    process.on("exit", cancel).prependListener("SIGTERM", cancel);
    signal.addEventListener("abort", interrupt, { once: true });

    const errors: TerraformDiagnostic[] = [];
    const changes: PlannedChange[] = [];
    let plain: string[] = [];
    const accept = (line: string): void => {
      const message = parseMessage(line);
      if (message === undefined) {
        const text = stripVTControlCharacters(line);
        plain = [...plain, text].slice(-KEPT_LINES);
        if (verbose === true) onLine(text);
        // `init` downloads hundreds of megabytes for AWS.
        else if (text.startsWith("- Installing ")) onLine(text.replace("-", " "));
        return;
      }

      if (message.diagnostic?.severity === "error") errors.push(message.diagnostic);
      changes.push(...plannedChange(message));
      if (message.type === "apply_complete") pending.delete(message.hook?.resource?.addr ?? "");
      if (signal.aborted && pending.size === 0) cancel();
      this.formatter.linesOf(message).map(stripVTControlCharacters).forEach(onLine);
    };

    const lines = new LineReader(outputFile, accept);
    const timer = setInterval(() => lines.read(), OUTPUT_INTERVAL_MS);
    try {
      const [exitCode] = (await once(child, "exit")) as [number | null];
      lines.end();
      throwIfInterrupted(signal, args);
      return { exitCode, errors, changes, plain };
    } finally {
      clearTimeout(silence);
      clearInterval(timer);
      lines.close();
      signal.removeEventListener("abort", interrupt);
      process.off("exit", cancel).off("SIGTERM", cancel);
    }
  }

  private start(args: readonly string[], outputFile: string): ChildProcess {
    // Not a pipe: if this process is killed, Terraform's next output would fail with SIGPIPE, before it has saved its
    // state.
    const output = openSync(outputFile, "w");
    const child = spawn(this.binary, args, {
      cwd: this.options.folder,
      env: this.env,
      stdio: ["ignore", output, output],
      // Ctrl-C on a terminal would also interrupt Terraform, which exits without saving its state at the second
      // interrupt.
      detached: true,
    });
    closeSync(output);
    return child;
  }

  private failure(
    command: string,
    { errors, plain }: Pick<Result, "errors" | "plain">,
    stepError?: string,
  ): ExternalError {
    const isReported = errors.length > 0;
    const begin = plain.findIndex((line) => line.startsWith("Error"));
    if (!isReported && this.options.verbose !== true) {
      plain.slice(Math.max(0, begin)).forEach(this.options.onLine);
    }

    const advice = failureAdvice((isReported ? errorTexts(errors) : plain).join("\n"));

    // Terraform finishes other resources after an error, so the error may have scrolled away.
    const reasons = [stepError, protectedResources(errors)].filter((reason) => reason !== undefined);
    return new ExternalError([`terraform ${command} failed`, ...reasons].join(": "), {
      remedy: advice ?? "fix the errors above and run the same command again; existing resources are kept",
    });
  }
}

interface Result {
  readonly exitCode: number | null;
  readonly errors: readonly TerraformDiagnostic[];
  readonly changes: readonly PlannedChange[];
  /** The last lines of Terraform's output that were plain text instead of JSON. */
  readonly plain: readonly string[];
}

/** Counts the resources to add, change and destroy. As in Terraform, a replacement is both an add and a destroy. */
function countsOf(changes: readonly PlannedChange[]): [add: number, change: number, destroy: number] {
  const count = (...actions: readonly string[]): number =>
    changes.filter(({ action }) => actions.includes(action)).length;
  return [count("create", "replace"), count("update"), count("delete", "replace")];
}

function throwIfInterrupted(signal: AbortSignal, [command = ""]: readonly string[]): void {
  if (signal.aborted) throw new ExternalError(`interrupted during terraform ${command}`);
}
