import { existsSync, readdirSync, readlinkSync, rmSync } from "node:fs";
import { basename, join } from "node:path";
import { expect } from "vitest";
import { stringify } from "yaml";
import { OPERATOR, pkiLayout } from "../../../lib/cluster/pki-layout";
import { CliProject } from "../cli";
import { HANG_MS } from "../timeouts";
import type { Driver } from "./driver";

/** Creates a project that is deleted at the end of the test. */
export async function localDriver(): Promise<Driver> {
  // The number reserves ports, including those of members that replace others.
  const project = await CliProject.create({ members: 12 });
  const { folder, name, firstPort } = project;
  const { clientCa, client } = pkiLayout({ name, target: "local" });
  const nameOf = (member: string): string => `etcd-${member}`;
  return {
    target: "local",
    folder,
    tls: {
      caFile: join(folder, clientCa.certFile),
      certFile: join(folder, client(OPERATOR).certFile),
      keyFile: join(folder, client(OPERATOR).keyFile),
    },
    wrap: (words) => words,
    timeout: "120s",
    nameOf,
    define: ({ members, settings, etcd, auth, clients }) =>
      project.write(
        "cluster.yaml",
        stringify({
          name,
          target: "local",
          auth,
          clients,
          members: members.map((member) => ({ name: nameOf(member) })),
          etcd: { settings },
          local: { clientPort: firstPort, peerPort: firstPort + 1, portStep: 2, etcdPath: etcd.etcd },
        }),
      ),
    // Killed commands leave temporary files behind.
    start: (words) => project.startProgram(words, { env: { TMPDIR: folder }, timeoutMs: HANG_MS }),
    endpoints: (members) => members.flatMap((member) => project.running()[nameOf(member)]?.clientUrl ?? []),
    countProcesses: () => Promise.resolve(processesIn(folder).length),
    fingerprint: () => {
      const members = join(project.stateDir, "members");
      return Promise.resolve([processesIn(folder), existsSync(members) ? readdirSync(members) : []]);
    },
    async damage(member, commands) {
      await project.signal(nameOf(member), "SIGKILL");
      const { dataDir } = project.memberFolder(nameOf(member));
      const { code, output } = await project.shell(`set -e; cd '${dataDir}'; ${commands}`);
      expect(code, output).toBe(0);
    },
    async destroy(member) {
      await project.signal(nameOf(member), "SIGKILL");
      rmSync(project.memberFolder(nameOf(member)).path, { recursive: true });
    },
    freeze: (member) => project.signal(nameOf(member), "SIGSTOP"),
  };
}

/** PIDs of the etcd processes that work in a folder. The records of the members may lack some. */
export const processesIn = (folder: string): string[] =>
  readdirSync("/proc").filter((pid) => {
    try {
      const link = (name: string): string => readlinkSync(`/proc/${pid}/${name}`);
      return /^\d+$/.test(pid) && basename(link("exe")) === "etcd" && link("cwd").startsWith(`${folder}/`);
    } catch {
      return false;
    }
  });
