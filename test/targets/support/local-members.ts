/** Starts real etcd members with their own folder and ports, and removes them after the test. */
import { rm } from "node:fs/promises";
import { memberFolder } from "../../../lib/targets/local/process/member-folder";
import { readRecords, type ProcessRecord } from "../../../lib/targets/local/process/record";
import { startMember, type ProcessOptions } from "../../../lib/targets/local/process/start";
import { stopMember } from "../../../lib/targets/local/process/stop";
import { defaultEtcd, type TestEtcd } from "../../support/etcd";
import { freePorts } from "../../support/free-ports";
import { temporaryFolder } from "../../support/temporary-folder";

export interface LocalMembers {
  readonly stateDir: string;
  readonly etcd: TestEtcd;
  /** Returns the options to start a cluster of one member, on free ports. */
  optionsFor(memberName: string, changes?: MemberChanges): Promise<TestMember>;
  start(options: ProcessOptions): Promise<ProcessRecord>;
  stopAll(): Promise<void>;
}

export interface TestMember extends ProcessOptions {
  readonly clientUrl: string;
  readonly peerUrl: string;
}

export interface MemberChanges extends Partial<Omit<TestMember, "env">> {
  /** Additional or changed variables in the environment file. */
  readonly settings?: Readonly<Record<string, string>>;
}

export async function localMembers(): Promise<LocalMembers> {
  const stateDir = temporaryFolder("local");
  const etcd = await defaultEtcd();
  return {
    stateDir,
    etcd,
    async optionsFor(memberName, { settings, ...changes } = {}) {
      const folder = memberFolder(stateDir, memberName);
      const [clientPort, peerPort] = await freePorts(2);
      const clientUrl = changes.clientUrl ?? `http://127.0.0.1:${clientPort}`;
      const peerUrl = changes.peerUrl ?? `http://127.0.0.1:${peerPort}`;
      const variables = {
        ETCD_NAME: memberName,
        ETCD_DATA_DIR: folder.dataDir,
        ETCD_LISTEN_CLIENT_URLS: clientUrl,
        ETCD_ADVERTISE_CLIENT_URLS: clientUrl,
        ETCD_LISTEN_PEER_URLS: peerUrl,
        ETCD_INITIAL_ADVERTISE_PEER_URLS: peerUrl,
        ETCD_INITIAL_CLUSTER: `${memberName}=${peerUrl}`,
        ETCD_LOGGER: "zap",
        ...settings,
      };
      const env = Object.entries(variables)
        .map(([name, value]) => `${name}="${value.replaceAll(/["\\]/g, "\\$&")}"\n`)
        .join("");
      const given = {
        folder,
        etcd: etcd.etcd,
        release: etcd.release,
        trust: "",
        timeoutMs: 60_000,
      };
      return { ...given, env, peerUrl, clientUrl, ...changes };
    },
    start: startMember,
    async stopAll() {
      for (const memberName of readRecords(stateDir).keys()) {
        const folder = memberFolder(stateDir, memberName);
        await stopMember(folder, 5_000).catch((error: unknown) => console.error(error));
      }
      await rm(stateDir, { recursive: true, force: true });
    },
  };
}
