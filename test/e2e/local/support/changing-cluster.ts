import { join } from "node:path";
import { expect, vi } from "vitest";
import { OPERATOR, pkiLayout } from "../../../../lib/cluster/pki-layout";
import { CliProject, type ProjectOptions } from "../../../support/cli";
import { etcdOfRelease } from "../../../support/etcd";
import { WriteLoad } from "../../../support/load/write-load";
import { SLOW_MS } from "../../../support/timeouts";

export interface Definition extends ProjectOptions {
  readonly members: number;
  readonly release: string;
}

/** A local cluster with authentication, which is changed while an application writes. */
export class ChangingCluster {
  /** The output of all changes so far. */
  output = "";

  private constructor(
    readonly project: CliProject,
    private readonly load: WriteLoad,
  ) {}

  static async start(definition: Definition): Promise<ChangingCluster> {
    const project = await CliProject.createKept();
    await define(project, definition);
    await project.succeeds("up");
    const { clientCa, client } = pkiLayout({ name: project.name, target: "local" });
    const { certFile, keyFile } = client(OPERATOR);
    const at = (file: string): string => join(project.folder, file);
    const tls = { caFile: at(clientCa.certFile), certFile: at(certFile), keyFile: at(keyFile) };
    const load = new WriteLoad({ endpoints: project.endpoints(definition.members), tls });
    await load.acknowledgedAfter(Date.now());
    return new ChangingCluster(project, load);
  }

  /** Kills `up` halfway, and runs it again. */
  async change(definition: Definition, afterKill = definition): Promise<void> {
    const { project } = this;
    await define(project, definition);
    const killed = project.start(["up"]);
    await vi.waitUntil(() => killed.output().includes(": started as") || killed.child.exitCode !== null, {
      timeout: SLOW_MS,
      interval: 5,
    });
    expect(killed.child.kill("SIGKILL"), killed.output()).toBe(true);
    await killed.result;

    await define(project, afterKill);
    this.output += killed.output() + (await project.succeeds("up"));
    expect(Object.keys(project.pids())).toHaveLength(afterKill.members);
    for (const { release } of Object.values(project.running())) expect(release).toBe(afterKill.release);
    expect(await project.succeeds("up", "--dry-run")).toContain("no changes");
    this.load.setEndpoints(project.endpoints(afterKill.members));
    await this.expectAllWrites();
  }

  async expectAllWrites(): Promise<void> {
    await this.load.acknowledgedAfter(Date.now());
    expect((await this.load.check()).problems).toEqual([]);
  }

  async dispose(): Promise<void> {
    await this.load.stop();
    await this.project.dispose();
  }
}

async function define(project: CliProject, { release, ...options }: Definition): Promise<void> {
  const { etcd } = await etcdOfRelease(release);
  await project.define({ ...options, auth: true, local: { etcdPath: etcd } });
}
