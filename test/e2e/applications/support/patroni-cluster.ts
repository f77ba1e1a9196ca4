import { randomUUID } from "node:crypto";
import { join } from "node:path";
import { expect, vi } from "vitest";
import { stringify } from "yaml";
import { postgresqlFolder, pythonWithPatroni } from "../../../support/application-programs";
import type { CliProject, RunningCli } from "../../../support/cli";
import { freePortRange } from "../../../support/free-ports";
import { expectSuccess } from "../../../support/succeeds";
import { LIFETIME_MS, WAIT } from "../../../support/timeouts";
import type { Store } from "./workload";

const NODES = [0, 1];

/** PostgreSQL refuses to run as root. In a user namespace, it has a different ID, but can still read root's cache. */
const UNPRIVILEGED = process.getuid?.() === 0 ? ["unshare", "--map-user=65534", "--map-group=65534"] : [];

/** https://patroni.readthedocs.io/en/latest/rest_api.html#monitoring-endpoint */
interface NodeStatus {
  readonly postmaster_start_time: string;
  /** Time of the last successful request to etcd, in seconds. */
  readonly dcs_last_seen: number;
}

/** Two real PostgreSQL servers under Patroni, `pg0` and `pg1`, on the loopback interface. */
export class PatroniCluster implements Store {
  private readonly password = randomUUID();
  private readonly running: RunningCli[] = [];
  private firstPort = 0;
  private primary = 0;
  private timeline = 1;
  private primaryStartTime = "";

  /** @param settings the part of `patroni.yml` with `scope` and `bootstrap` */
  constructor(
    private readonly project: CliProject,
    private readonly settings: object,
  ) {}

  /** Starts `pg0` as the primary, and then its replica. */
  async start(etcdSection: string): Promise<void> {
    this.firstPort = await freePortRange(2 * NODES.length);
    await this.startPatroni(etcdSection);
    this.primaryStartTime = (await this.status(this.primary)).postmaster_start_time;
    await this.sql("CREATE TABLE names (name text)");
  }

  /** Starts Patroni on the primary, and then on the replica. */
  async startPatroni(etcdSection: string): Promise<void> {
    for (const node of [this.primary, 1 - this.primary]) await this.startNode(node, etcdSection);
  }

  /** Replaces the section `etcd3`, and waits until both nodes have reloaded it. */
  async reload(etcdSection: string): Promise<void> {
    const lengths = this.running.map((program) => program.output().length);
    for (const node of NODES) await this.configure(node, etcdSection);
    await this.patronictl("reload", "main", "--force");
    for (const [node, program] of this.running.entries())
      await vi.waitFor(
        () => expect(program.output().slice(lengths[node])).toContain("Reloading PostgreSQL configuration"),
        WAIT,
      );
  }

  /** Pauses the cluster, so that PostgreSQL keeps running, and stops Patroni on both nodes. */
  async pauseAndStopPatroni(): Promise<void> {
    await this.patronictl("pause", "--wait");
    for (const { child } of this.running) {
      child.kill("SIGTERM");
      await vi.waitFor(() => expect(child.exitCode).toBe(0), WAIT);
    }
  }

  /** Kills Patroni on both nodes. PostgreSQL keeps running. */
  async killPatroni(): Promise<void> {
    for (const { child } of this.running) child.kill("SIGKILL");
    for (const { child } of this.running)
      await vi.waitFor(() => expect(child.exitCode ?? child.signalCode).not.toBeNull(), WAIT);
  }

  /** Promotes the replica. Later checks expect it to stay the primary. */
  async switchOver(): Promise<void> {
    this.primary = 1 - this.primary;
    await this.patronictl("switchover", `--candidate=pg${this.primary}`, "--force");
    const promoted = { role: "primary", timeline: ++this.timeline };
    await vi.waitFor(async () => expect(await this.status(this.primary)).toMatchObject(promoted), WAIT);
    this.primaryStartTime = (await this.status(this.primary)).postmaster_start_time;
  }

  /** Kills Patroni, and shuts PostgreSQL down, which runs in its own session. */
  async stop(): Promise<void> {
    const pgCtl = [...UNPRIVILEGED, join(await postgresqlFolder(), "pg_ctl")];
    await this.killPatroni();
    for (const node of this.running.keys()) {
      await this.project.startProgram([...pgCtl, "stop", "--mode=immediate", `--pgdata=pg${node}`]).result;
    }
  }

  async patronictl(...args: string[]): Promise<string> {
    const program = [await pythonWithPatroni(), "-c", "from patroni.ctl import ctl; ctl()"];
    return (await expectSuccess(this.project.startProgram([...program, "-c", "pg0.yml", ...args]).result))
      .stdout;
  }

  /** Waits until both nodes have reached etcd twice more, so that each has completed one more cycle. */
  async untilNextCycle(): Promise<void> {
    for (let cycle = 0; cycle < 2; cycle++) {
      const now = Date.now() / 1000;
      for (const node of NODES)
        await vi.waitFor(
          async () => expect((await this.status(node)).dcs_last_seen).toBeGreaterThan(now),
          WAIT,
        );
    }
  }

  /** Checks that the leader and the timeline are the same, and that no demotion has restarted PostgreSQL. */
  async expectNoFailover(): Promise<void> {
    expect(await this.status(this.primary)).toMatchObject({
      role: "primary",
      timeline: this.timeline,
      postmaster_start_time: this.primaryStartTime,
    });
    const members = NODES.map((node) => ({
      TL: this.timeline,
      ...(node === this.primary ? { Role: "Leader" } : { Role: "Replica", State: "streaming" }),
    }));
    await vi.waitFor(async () => {
      expect(JSON.parse(await this.patronictl("list", "--format=json"))).toMatchObject(members);
    }, WAIT);
  }

  /** Waits until Patroni on the primary logs a text from now on. */
  async untilLogged(text: string): Promise<void> {
    const output = (): string => this.running[this.primary]?.output() ?? "";
    const { length } = output();
    await vi.waitFor(() => expect(output().slice(length)).toContain(text), WAIT);
  }

  /** The end of both logs. */
  log(): string {
    return this.running.map((program, node) => `pg${node}:\n${program.output().slice(-10_000)}`).join("\n");
  }

  async create(name: string): Promise<void> {
    await this.sql(`INSERT INTO names VALUES ('${name}')`);
  }

  async list(): Promise<string[]> {
    return (await this.sql("SELECT name FROM names")).split("\n");
  }

  private async configure(node: number, etcdSection: string): Promise<void> {
    const name = `pg${node}`;
    const { api, database } = this.addresses(node);
    const configuration = {
      ...this.settings,
      name,
      restapi: { listen: api, connect_address: api },
      // The machine's watchdog would reboot it when Patroni is killed.
      watchdog: { mode: "off" },
      postgresql: {
        listen: database,
        connect_address: database,
        bin_dir: await postgresqlFolder(),
        data_dir: join(this.project.folder, name),
        pgpass: join(this.project.folder, `${name}.pgpass`),
        authentication: {
          superuser: { username: "postgres", password: this.password },
          replication: { username: "replicator", password: this.password },
        },
        pg_hba: ["host all,replication all 127.0.0.1/32 scram-sha-256"],
        parameters: { unix_socket_directories: "" },
        basebackup: { checkpoint: "fast" },
      },
    };
    await this.project.write(`${name}.yml`, `${stringify(configuration)}${etcdSection}\n`);
  }

  private async startNode(node: number, etcdSection: string): Promise<void> {
    await this.configure(node, etcdSection);
    const { api } = this.addresses(node);
    const command = [...UNPRIVILEGED, await pythonWithPatroni(), "-m", "patroni", `pg${node}.yml`];
    this.running[node] = this.project.startProgram(command, { timeoutMs: LIFETIME_MS });
    const health = `http://${api}/${node === this.primary ? "primary" : "replica"}`;
    await vi.waitFor(async () => expect((await fetch(health, { method: "HEAD" })).status).toBe(200), WAIT);
  }

  private addresses(node: number): { api: string; database: string } {
    const port = this.firstPort + 2 * node;
    return { api: `127.0.0.1:${port}`, database: `127.0.0.1:${port + 1}` };
  }

  private async status(node: number): Promise<NodeStatus> {
    return (await (await fetch(`http://${this.addresses(node).api}/patroni`)).json()) as NodeStatus;
  }

  private async sql(statement: string): Promise<string> {
    const url = `postgresql://postgres@${this.addresses(this.primary).database}/postgres`;
    const psql = [join(await postgresqlFolder(), "psql"), "-XAt", "-c", statement, url];
    return (
      await expectSuccess(this.project.startProgram(psql, { env: { PGPASSWORD: this.password } }).result)
    ).stdout;
  }
}
