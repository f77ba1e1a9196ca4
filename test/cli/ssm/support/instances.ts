/** A project on AWS whose instances are local members behind the stand-in for `aws ssm start-session`. */
import { chmodSync, copyFileSync, existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { delimiter, join } from "node:path";
import { afterAll, beforeAll, beforeEach } from "vitest";
import { CliProject, type RunOptions } from "../../../support/cli";
import { defaultEtcd } from "../../../support/etcd";
import { RawCluster } from "../../../support/raw-cluster";
import { ADDRESSES, INSTANCES, state } from "./deployment";

export const WAIT = { timeout: 60_000, interval: 50 };

export let cluster: RawCluster;
export let project: CliProject;

/** Registers the hooks that start the cluster, and that connect all instances before each test. */
export function useInstances(): void {
  beforeAll(async () => {
    project = await CliProject.createKept();
    cluster = await RawCluster.start({ binaries: await defaultEtcd(), namePrefix: "etcd", tls: {} });
    // Only valid for the private address, which clients must also verify through the tunnel.
    for (const [index, member] of cluster.members.entries()) {
      const names = [ADDRESSES[index]!];
      const certificate = await secrets().clientAuthority.issue(`far-${index}`, { names });
      await member.replaceCertificate("client", certificate);
    }
    await project.write(
      "cluster.yaml",
      "name: demo\ntarget: aws\nauth: keep\naws: { region: eu-central-1 }\n",
    );
    await project.write("terraform.demo-aws.tfstate", state(cluster));
    const bin = join(project.folder, "bin");
    mkdirSync(bin);
    mkdirSync(join(project.folder, "empty"));
    copyFileSync(join(__dirname, "../../../support/aws/aws-stand-in.mjs"), join(bin, "aws"));
    // Without the extension .mjs, package.json must declare the file as a module.
    await project.write("bin/package.json", '{ "type": "module" }');
    chmodSync(join(bin, "aws"), 0o755);
  });

  afterAll(async () => {
    await cluster.stop();
    await project.dispose();
  });

  beforeEach(() => {
    INSTANCES.forEach((_, index) => instance(index, "connected"));
    rmSync(logFile(), { force: true });
  });
}

const logFile = (): string => join(project.folder, "stand-in.log");
export const log = (): string => (existsSync(logFile()) ? readFileSync(logFile(), "utf8") : "");

const secrets = (): NonNullable<RawCluster["secrets"]> => cluster.secrets!;

/** Behavior of new sessions, by instance. */
export const behavior = new Map<string, { does: string; port: string }>();
export function instance(index: number, does: string, port = portOf(index)): void {
  behavior.set(INSTANCES[index] ?? "", { does, port });
  writeFileSync(join(project.folder, "stand-in.json"), JSON.stringify(Object.fromEntries(behavior)));
}

export const portOf = (index: number): string => new URL(cluster.members[index]?.endpoint ?? "").port;

export function environment(): NonNullable<RunOptions["env"]> {
  return {
    PATH: [join(project.folder, "bin"), process.env["PATH"]].join(delimiter),
    STAND_IN: join(project.folder, "stand-in.json"),
    STAND_IN_LOG: logFile(),
  };
}

/** PIDs of the CLI and the plugin for all tunnels that were opened. */
export function processes(): { target: string; cli: number; plugin: number }[] {
  return [...log().matchAll(/^opened (\S+) (\d+) (\d+)$/gm)].map(([, target = "", cli, plugin]) => ({
    target,
    cli: Number(cli),
    plugin: Number(plugin),
  }));
}

export function isAlive(pid: number): boolean {
  try {
    // Zombies do not count.
    return !/^\d+ \(.*\) Z /s.test(readFileSync(`/proc/${pid}/stat`, "utf8"));
  } catch {
    return false;
  }
}

export function left(): number[] {
  return processes()
    .flatMap(({ cli, plugin }) => [cli, plugin])
    .filter(isAlive);
}
