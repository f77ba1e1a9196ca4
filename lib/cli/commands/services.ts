import { untilAborted } from "../../client";
import { allOf, ExternalError, UsageError } from "../../common/errors";
import { joinAnd, oneLine, reasonOf } from "../../common/messages";
import { printLine, printNotice } from "../../common/print";
import type { ConnectionOptions } from "../../connection/connect";
import {
  goNamingLayout,
  microLayout,
  type Layout,
  type Metadata,
  type Registration,
  type Selection,
  type ServiceInstance,
} from "../../discovery";
import { runCommand } from "../../operations/run-command";
import { followServices, withRegistry, type WatchRecord } from "../../operations/services";
import { durationMs, oneOf } from "../../project/options";
import { repeated, type CliCommand } from "../common-options";
import { EXIT, type ExitCode, type Run } from "../exit-codes";
import {
  logRegistration,
  logWithdrawal,
  renderInstances,
  renderInstancesJson,
  renderRecord,
  renderRecordJson,
} from "../output/services";
import { terminalOf, untilOutputCloses } from "../output/terminal";

/** Declares the commands that register services in the cluster and find them there. */
export function declare(program: CliCommand, run: Run): void {
  const services = program
    .command("services")
    .description("Register, list and watch services")
    .helpCommand(false)
    .examples(
      [
        "services register user-srv/login --endpoint http://10.0.3.7:8080",
        "services list",
        "services get user-srv/login --one",
        "services watch",
      ],
      "\nEach instance of a service is a key with a lease. If the process dies, the lease expires and the\nkey is deleted.\n",
    );
  const command = (usage: string, description: string, examples: readonly string[], details = "") =>
    services
      .command(usage)
      .description(description)
      .connectionOptions(examples, details)
      .option(
        "--layout <name>",
        "key layout: micro, or go (as written by etcd's Go package naming/endpoints)",
        "micro",
      )
      .option("--prefix <prefix>", "prefix of all keys (default: /micro/, or none with --layout go)");

  command(
    "register <service> [command...]",
    "Register a service instance until you press Ctrl-C, or for as long as a command runs",
    [
      "services register user-srv/login --endpoint http://10.0.3.7:8080",
      "services register user-srv/login --endpoint http://10.0.3.7:80 -- ./login --port 80",
    ],
    `
The instance is registered again if its lease is lost, and removed on Ctrl-C or SIGTERM. With a
command, signals are forwarded to it, and its exit code is returned.
`,
  )
    .requiredOption("--endpoint <url>", "address to publish, in any format")
    .option(
      "--instance <name>",
      "unique name of the instance (default: host name, process ID and a random part)",
    )
    .option(
      "--metadata <key=value>",
      "metadata for clients: KEY=VALUE or a JSON object; can be repeated",
      repeated,
    )
    .option("--ttl <duration>", "how long a crashed instance stays listed, at least 5s (default: 15s)")
    .option("--retake", "take the name back if another process registers it")
    .action((service: string, words: string[], options: RegisterOptions) =>
      run((signal) => register(service, words, options, signal)),
    );

  command("list [service...]", "List the instances of services", [
    "services list",
    "services list user-srv/login user-srv/payment",
    "services list --below user-srv --output json",
  ])
    .option("--below <name>", "only services whose names start with NAME/")
    .option(...LEASED_OPTION)
    .option("-o, --output <format>", "table or json", "table")
    .action((names: string[], options: ListOptions) => run((signal) => list(names, options, signal)));

  command(
    "get <service> [instance]",
    "Print the endpoints of a service; exits with code 1 if there are none",
    [
      "services get user-srv/login",
      "services get user-srv/login --one",
      "services get user-srv/login login-1 --output json",
    ],
  )
    .option("--one", "print one endpoint, chosen at random")
    .option(...LEASED_OPTION)
    .option("-o, --output <format>", "endpoints, table or json", "endpoints")
    .action((service: string, instance: string | undefined, options: GetOptions) =>
      run((signal) => get(service, instance, options, signal)),
    );

  command(
    "watch [service...]",
    "Watch the instances of services",
    ["services watch", "services watch user-srv/login", "services watch --below user-srv --output json"],
    "\nPrints a line for each change. If no member responds, it reports that the list is stale; exits with\ncode 1 if the list is stale when you stop watching.\n",
  )
    .option("--below <name>", "only services whose names start with NAME/")
    .option("-o, --output <format>", "text, or json with one object per line", "text")
    .action((names: string[], options: ListOptions) => run((signal) => watch(names, options, signal)));
}

const LEASED_OPTION = [
  "--leased",
  "omit instances without a lease, which stay listed after their process has ended",
] as const;

/** Warns about instances without a lease, or omits them. */
function checkLeases(
  instances: readonly ServiceInstance[],
  isLeasedOnly = false,
): readonly ServiceInstance[] {
  const leased = instances.filter(({ leaseId }) => leaseId !== "0");
  if (isLeasedOnly || leased.length === instances.length) return leased;
  const names = instances.filter((each) => !leased.includes(each)).map(({ key }) => oneLine(key));
  printNotice(
    `warning: no lease: ${joinAnd(names)}; instances without a lease stay listed after their process has ended. To omit them, use --leased`,
  );
  return instances;
}

interface LayoutOptions extends ConnectionOptions {
  readonly layout: string;
  readonly prefix?: string | undefined;
}

const LAYOUTS = { micro: microLayout, go: goNamingLayout } as const;

function parseLayout({ layout, prefix }: LayoutOptions): Layout {
  const create = LAYOUTS[oneOf("--layout", layout, Object.keys(LAYOUTS) as (keyof typeof LAYOUTS)[])];
  return prefix === undefined ? create() : create({ prefix });
}

interface ListOptions extends LayoutOptions {
  readonly leased?: boolean | undefined;
  readonly below?: string | undefined;
  readonly output: string;
}

function parseListOptions<Format extends string>(
  services: readonly string[],
  options: ListOptions,
  formats: readonly Format[],
) {
  const { below } = options;
  const parsed = allOf({
    format: () => oneOf("--output", options.output, formats),
    layout: () => parseLayout(options),
    selection: (): Selection => {
      if (below === undefined) return services.length === 0 ? { all: true } : [...new Set(services)];
      if (services.length === 0) return { all: true, below };
      throw new UsageError(`--below cannot be combined with service names (${services.join(", ")})`, {
        remedy: "use only one of them",
      });
    },
  });
  checkNames(services, below, parsed.layout);
  return parsed;
}

/** The library rejects the same names, but its advice is for programmers. */
function checkNames(services: readonly string[], below: string | undefined, layout: Layout): void {
  const names = below === undefined ? services : [below.replace(/\/$/, "")];
  try {
    allOf(Object.fromEntries(names.map((name) => [name, () => layout.keyOf(name, "instance")])));
  } catch (error) {
    if (!(error instanceof UsageError)) throw error;
    const remedy =
      below === undefined
        ? "service names look like user-srv/login; to list all services, run `cdktf-etcd services list`"
        : "for all services, omit --below";
    throw new UsageError(error.message, { remedy, cause: error });
  }
}

async function list(services: readonly string[], options: ListOptions, signal: AbortSignal): Promise<void> {
  const { format, layout, selection } = parseListOptions(services, options, ["table", "json"]);
  const snapshot = await withRegistry(options, layout, signal, (registry) =>
    untilAborted(registry.list(selection), signal),
  );
  const { columns } = terminalOf(process.stdout);
  const instances = checkLeases(snapshot.instances, options.leased);
  printLine(
    format === "json" ? renderInstancesJson({ ...snapshot, instances }) : renderInstances(instances, columns),
  );
}

interface GetOptions extends Omit<ListOptions, "below"> {
  readonly one?: boolean | undefined;
}

/** @returns exit code 1 if no instance is registered */
async function get(
  service: string,
  instance: string | undefined,
  options: GetOptions,
  signal: AbortSignal,
): Promise<ExitCode> {
  const { format, layout } = allOf({
    format: () => oneOf("--output", options.output, ["endpoints", "table", "json"] as const),
    layout: () => parseLayout(options),
  });
  checkNames([service], undefined, layout);
  const snapshot = await withRegistry(options, layout, signal, (registry) =>
    untilAborted(registry.list(service), signal),
  );
  const found = checkLeases(
    snapshot.instances.filter((each) => instance === undefined || each.instance === instance),
    options.leased,
  );
  const start = Math.floor(Math.random() * found.length);
  const instances = options.one === true ? found.slice(start, start + 1) : found;
  if (format === "json") printLine(renderInstancesJson({ ...snapshot, instances }));
  else if (instances.length > 0) {
    const { columns } = terminalOf(process.stdout);
    const endpoints = instances.map(({ endpoint }) => oneLine(endpoint)).join("\n");
    printLine(format === "table" ? renderInstances(instances, columns) : endpoints);
  }
  if (instances.length > 0) return EXIT.ok;
  const missing =
    instance === undefined
      ? `service ${service} has no instances`
      : `instance ${instance} of ${service} not found`;
  printNotice(missing);
  return EXIT.unhealthy;
}

/** @returns exit code 1 if the last list was stale */
async function watch(
  services: readonly string[],
  options: ListOptions,
  signal: AbortSignal,
): Promise<ExitCode> {
  const { format, layout, selection } = parseListOptions(services, options, ["text", "json"]);
  return withRegistry(options, layout, signal, (registry) =>
    untilOutputCloses(signal, async (outputClosed) => {
      const render = format === "json" ? renderRecordJson : renderRecord;
      const show = (record: WatchRecord): void => printLine(render(record, new Date()));
      const { isStale } = await followServices(registry.discover(selection), show, outputClosed);
      return isStale ? EXIT.unhealthy : EXIT.ok;
    }),
  );
}

interface RegisterOptions extends LayoutOptions {
  readonly endpoint: string;
  readonly instance?: string | undefined;
  readonly metadata?: readonly string[] | undefined;
  readonly ttl?: string | undefined;
  readonly retake?: boolean | undefined;
}

/**
 * @param command the program to run and its arguments. If empty, the instance stays registered until Ctrl-C.
 * @returns the exit code of the command
 */
async function register(
  service: string,
  command: readonly string[],
  options: RegisterOptions,
  signal: AbortSignal,
): Promise<number> {
  const { layout, metadata, ttlSeconds } = allOf({
    layout: () => parseLayout(options),
    metadata: () => parseMetadata(options.metadata ?? []),
    ttlSeconds: () => {
      if (options.ttl === undefined) return undefined;
      const seconds = durationMs("--ttl", options.ttl) / 1000;
      if (Number.isInteger(seconds)) return seconds;
      throw new UsageError(`--ttl must be in whole seconds, got "${options.ttl}"`);
    },
  });
  const { instance, endpoint, retake = false } = options;
  return withRegistry(options, layout, signal, (registry): Promise<number> => {
    const registration = registry.register({
      service,
      instance,
      endpoint,
      metadata,
      ttlSeconds,
      onReplaced: retake ? "retake" : "yield",
      // The CLI handles signals itself.
      withdrawOn: [],
    });
    logRegistration(registration);
    return command.length === 0
      ? untilInterrupted(registration, signal)
      : whileRunning(command, registration, signal);
  });
}

/**
 * Merges the values of `--metadata`, each a JSON object or `key=value`.
 *
 * @throws {UsageError} with all errors
 */
function parseMetadata(given: readonly string[]): Metadata {
  const errors: string[] = [];
  const values = new Map<string, unknown>();
  for (const text of given) {
    const entries = parseEntries(text);
    if (typeof entries === "string") errors.push(entries);
    else
      for (const [key, value] of entries) {
        if (values.has(key)) errors.push(`duplicate key ${JSON.stringify(key)} in --metadata`);
        values.set(key, value);
      }
  }
  if (errors.length === 0) return Object.fromEntries(values);
  throw new UsageError(errors.join("\n"), {
    remedy: `use KEY=VALUE for string values, or a JSON object for other types, for example '{"weight":3}'`,
  });
}

/** @returns an error message if the text is invalid */
function parseEntries(text: string): readonly (readonly [string, unknown])[] | string {
  if (text.trimStart().startsWith("{")) {
    try {
      return Object.entries(JSON.parse(text) as object);
    } catch (error) {
      return `--metadata ${JSON.stringify(text)} is not JSON: ${reasonOf(error)}`;
    }
  }
  const equals = text.indexOf("=");
  return equals > 0
    ? [[text.slice(0, equals), text.slice(equals + 1)]]
    : `--metadata must be KEY=VALUE or a JSON object, got ${JSON.stringify(text)}`;
}

async function untilInterrupted(registration: Registration, signal: AbortSignal): Promise<ExitCode> {
  const replaced = (): ExternalError =>
    new ExternalError(`another process has taken over ${registration.key}`, {
      remedy: "use a different --instance for each process, or --retake to take it back",
    });
  await registration.ready({ signal }).catch((error: unknown) => {
    throw registration.state === "replaced" ? replaced() : error;
  });
  await new Promise<void>((resolve, reject) => {
    signal.addEventListener("abort", () => resolve(), { once: true });
    if (signal.aborted) resolve();
    registration.on("state", ({ state }) => {
      if (state === "replaced") reject(replaced());
    });
    if (registration.state === "replaced") reject(replaced());
  });
  const withdrawal = await registration.close();
  logWithdrawal(withdrawal);
  return withdrawal.isConfirmed ? EXIT.ok : EXIT.external;
}

/** Removes the instance as soon as the command gets a signal to exit, so that it gets no new clients. */
async function whileRunning(
  command: readonly string[],
  registration: Registration,
  signal: AbortSignal,
): Promise<number> {
  signal.throwIfAborted();
  let withdrawal: Promise<void> | undefined;
  const withdraw = (): Promise<void> => (withdrawal ??= registration.close().then(logWithdrawal));
  const code = await runCommand(command, { onStop: () => void withdraw() });
  await withdraw();
  return code;
}
