import { join } from "node:path";
import { onTestFinished } from "vitest";
import { CliProject, type ProjectOptions } from "../../support/cli";
import { freePortRange } from "../../support/free-ports";
import { Prometheus, type PrometheusOptions } from "../../support/prometheus";
import { succeeds } from "../../support/succeeds";

/** A local cluster with a metrics port, and a Prometheus for it. Both end with the test. */
export class WatchedCluster {
  private isTimerOn = false;
  private timer = Promise.resolve();

  private constructor(
    readonly project: CliProject,
    readonly prometheus: Prometheus,
    readonly metricsPort: number,
  ) {}

  /** Deploys the cluster, and writes the files. Prometheus does not run yet. */
  static async create(options: ProjectOptions = {}): Promise<WatchedCluster> {
    const metricsPort = await freePortRange(2 * (options.members ?? 3));
    const project = await CliProject.create({ ...options, etcd: { ...options.etcd, metricsPort } });
    const cluster = new WatchedCluster(project, await Prometheus.create(), metricsPort);
    onTestFinished(async () => {
      await cluster.stopTimer();
      await cluster.prometheus.dispose();
    });
    await cluster.run("up");
    await cluster.run(`monitoring --node-exporter ${cluster.prometheus.nodeExporter}`);
    return cluster;
  }

  /** Runs a command that must succeed. */
  run(line: string): Promise<string> {
    return succeeds(this.project.run(line.split(" ")));
  }

  configuration(name = this.project.name): string {
    return join(this.project.folder, "monitoring", `${name}.prometheus.yml`);
  }

  /** One run of the timer, whatever its result. */
  async verify(): Promise<void> {
    await this.project.run([
      "verify",
      "--report",
      `prometheus=${this.prometheus.textfile(this.project.name)}`,
    ]);
  }

  /** Starts Prometheus, and runs `verify` again and again. */
  async watch(options: PrometheusOptions): Promise<void> {
    await this.verify();
    this.startTimer();
    await this.prometheus.start([this.configuration()], options);
  }

  startTimer(): void {
    this.isTimerOn = true;
    this.timer = (async () => {
      while (this.isTimerOn) await this.verify();
    })();
  }

  stopTimer(): Promise<void> {
    this.isTimerOn = false;
    return this.timer;
  }
}
