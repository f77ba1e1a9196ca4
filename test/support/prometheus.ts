/** A real Prometheus and node_exporter, which run with the files of `cdktf-etcd monitoring`. */
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join, resolve } from "node:path";
import { vi } from "vitest";
import { parse, stringify } from "yaml";
import { startCaptured, type CliResult, type RunningCli } from "./captured-program";
import { debianTool, type ToolName } from "./debian-tools";
import { freePorts } from "./free-ports";
import { Reaper } from "./reaper";
import { temporaryFolder } from "./temporary-folder";
import { LIFETIME_MS, WAIT } from "./timeouts";

type Labels = Readonly<Record<string, string>>;

export interface PrometheusOptions {
  /**
   * Divides the durations in the rules: `for`, ranges, and ages such as `15 * 60`. An hour counts as five minutes.
   * @default 1
   */
  readonly speedUp?: number;
  /** Do not shorten ranges, so that they count all events of a test. @default false */
  readonly keepRanges?: boolean;
  /** Selects the scrape jobs, e.g. `/^verify-/` if the members are in another network. @default - all */
  readonly jobs?: RegExp;
}

type Wrap = (words: readonly string[], folder: string) => readonly string[];

interface Configuration {
  readonly rule_files: readonly string[];
  readonly scrape_configs: readonly { readonly job_name: string }[];
}

/**
 * ```ts
 * const prometheus = await Prometheus.create();
 * onTestFinished(() => prometheus.dispose());
 * await run("monitoring", "--node-exporter", prometheus.nodeExporter);
 * await prometheus.start([join(folder, "monitoring/demo.prometheus.yml")], { jobs: /^verify-/ });
 * await run("verify", "--report", `prometheus=${prometheus.textfile("demo")}`);
 * await prometheus.untilFiring("EtcdCertificateNotRenewed");
 * ```
 */
export class Prometheus {
  private readonly reaper: Reaper;

  private constructor(
    private readonly folder: string,
    private readonly address: string,
    /** For `monitoring --node-exporter`. */
    readonly nodeExporter: string,
    private readonly wrap: Wrap | undefined,
  ) {
    this.reaper = new Reaper(folder);
    mkdirSync(join(folder, "textfiles"));
  }

  /**
   * Chooses ports and a folder. The caller must dispose of it.
   * @param wrap runs the programs in a network namespace
   */
  static async create(wrap?: Wrap): Promise<Prometheus> {
    const [port, exporterPort] = await freePorts(2);
    const folder = temporaryFolder("prometheus");
    return new Prometheus(folder, `127.0.0.1:${port}`, `127.0.0.1:${exporterPort}`, wrap);
  }

  /** The file for `verify --report prometheus=`. */
  textfile(cluster: string): string {
    return join(this.folder, "textfiles", `etcd-${cluster}.prom`);
  }

  /** Merges the configurations as a user would, and scrapes and evaluates every second. */
  async start(files: readonly string[], options: PrometheusOptions = {}): Promise<void> {
    const programs = await Promise.all([
      this.run("prometheus-node-exporter", [
        `--web.listen-address=${this.nodeExporter}`,
        "--collector.textfile.directory=textfiles",
      ]),
      this.run("prometheus", [
        `--web.listen-address=${this.address}`,
        `--config.file=${this.configure(files, options)}`,
        "--web.enable-lifecycle",
        "--storage.tsdb.path=data",
      ]),
    ]);
    await vi.waitFor(async () => {
      const targets = await this.query('up{job=~"verify-.*"} == 1').catch(() => []);
      if (targets.length === 0) throw new Error(programs.map((program) => program.output()).join("\n"));
    }, WAIT);
  }

  async reload(files: readonly string[], options: PrometheusOptions): Promise<void> {
    this.configure(files, options);
    await this.request("POST", "/-/reload");
  }

  /** The current series of an expression. */
  async query(expression: string): Promise<{ labels: Labels; value: number }[]> {
    const body = await this.request("GET", `/api/v1/query?query=${encodeURIComponent(expression)}`);
    const { data } = JSON.parse(body) as {
      data: { result: { metric: Labels; value: [number, string] }[] };
    };
    return data.result.map(({ metric, value }) => ({ labels: metric, value: Number(value[1]) }));
  }

  /** The labels of the alerts that fire now, including `alertname`. */
  async firing(): Promise<Labels[]> {
    return (await this.query('ALERTS{alertstate="firing"}')).map(({ labels }) => labels);
  }

  /** The names of the alerts that have fired at any time. */
  async everFired(): Promise<string[]> {
    const series = await this.query(
      'count by (alertname) (count_over_time(ALERTS{alertstate="firing"}[1d]))',
    );
    return series.map(({ labels }) => labels["alertname"] ?? "").sort();
  }

  /** @returns the labels of each alert with this name */
  untilFiring(name: string, timeoutMs = WAIT.timeout): Promise<Labels[]> {
    return vi.waitFor(
      async () => {
        const all = await this.firing();
        const found = all.filter(({ alertname }) => alertname === name);
        if (found.length === 0) throw new Error(`${name} does not fire; these do: ${JSON.stringify(all)}`);
        return found;
      },
      { ...WAIT, timeout: timeoutMs },
    );
  }

  async untilResolved(name: string): Promise<void> {
    await vi.waitFor(async () => {
      if ((await this.firing()).some(({ alertname }) => alertname === name))
        throw new Error(`${name} still fires`);
    }, WAIT);
  }

  dispose(): Promise<void> {
    return this.reaper.reap();
  }

  private configure(files: readonly string[], options: PrometheusOptions): string {
    const written = files.map((file) => ({ file, ...(parse(readFileSync(file, "utf8")) as Configuration) }));
    const rules = written.flatMap(({ file, rule_files }) =>
      rule_files.map((name) => resolve(dirname(file), name)),
    );
    const configuration = {
      global: { evaluation_interval: "1s" },
      rule_files: rules.map((file, index) =>
        this.write(`${index}.rules.yml`, shorten(readFileSync(file, "utf8"), options)),
      ),
      scrape_configs: written
        .flatMap(({ scrape_configs }) => scrape_configs)
        .filter(({ job_name }) => options.jobs?.test(job_name) ?? true)
        .map((job) => ({ ...job, scrape_interval: "1s" })),
    };
    return this.write("prometheus.yml", stringify(configuration));
  }

  private async request(method: string, path: string): Promise<string> {
    const url = `http://${this.address}${path}`;
    if (this.wrap === undefined) {
      const response = await fetch(url, { method });
      if (response.ok) return response.text();
      throw new Error(`${decodeURIComponent(path)}: ${await response.text()}`);
    }
    const curl = this.wrap(["curl", "-fsS", "--noproxy", "*", "-X", method, url], this.folder);
    const { code, stdout, output } = await startCaptured(curl, { cwd: this.folder, env: process.env }).result;
    if (code === 0) return stdout;
    throw new Error(`${decodeURIComponent(path)}: ${output}`);
  }

  private write(name: string, text: string): string {
    writeFileSync(join(this.folder, name), text);
    return name;
  }

  private async run(tool: ToolName, args: readonly string[]): Promise<RunningCli> {
    const { command, env } = await debianTool(tool);
    const words = [...command, ...args];
    return startCaptured(this.wrap?.(words, this.folder) ?? words, { cwd: this.folder, env }, LIFETIME_MS);
  }
}

function shorten(rules: string, { speedUp = 1, keepRanges = false }: PrometheusOptions): string {
  if (speedUp === 1) return rules;
  const seconds = (count: string, unit: string): number =>
    Math.ceil((Number(count) * (["m", "60"].includes(unit) ? 60 : 300)) / speedUp);
  return rules
    .replaceAll(/for: (\d+)([mh])/g, (_, count: string, unit: string) => `for: ${seconds(count, unit)}s`)
    .replaceAll(/(\d+) \* (60|3600)\b/g, (_, count: string, unit: string) => `${seconds(count, unit)}`)
    .replaceAll(/\[(\d+)([mh])\]/g, (range, count: string, unit: string) =>
      keepRanges ? range : `[${seconds(count, unit)}s]`,
    );
}

/** Runs promtool, which is in the package of Prometheus. */
export async function promtool(args: readonly string[], cwd: string): Promise<CliResult> {
  const { env } = await debianTool("prometheus");
  return startCaptured(["promtool", ...args], { cwd, env }).result;
}
