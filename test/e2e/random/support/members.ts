/** Finds and harms running members, without the product's own records and checks. */
import { readFileSync } from "node:fs";
import { rm } from "node:fs/promises";
import { onTestFinished } from "vitest";
import { pollUntil } from "../../../../lib/common/poll";
import type { Driver } from "../../../support/drivers/driver";
import { localDriver, processesIn } from "../../../support/drivers/local";
import { machineName, sshDriver } from "../../../support/drivers/ssh";
import { SshLab } from "../../../support/lab/ssh/ssh-lab";
import { HANG_MS } from "../../../support/timeouts";
import { MACHINES } from "./steps";

export interface RunningMember {
  /** The environment of its process. */
  readonly env: Readonly<Record<string, string>>;
  crash(): Promise<void>;
  freeze(): Promise<void>;
  thaw(): Promise<void>;
  deleteData(keepsRunning: boolean): Promise<void>;
}

/** After a killed command, the definition does not say which members run. */
export interface ObservingDriver extends Driver {
  runningMembers(): Promise<RunningMember[]>;
  /** Where members may be running. It must not block while a member is frozen. */
  possibleEndpoints(): string[];
}

export const nameOf = ({ env }: RunningMember): string => env["ETCD_NAME"] ?? "";
export const endpointOf = ({ env }: RunningMember): string => env["ETCD_ADVERTISE_CLIENT_URLS"] ?? "";

const parseEnvironment = (text: string): Record<string, string> =>
  Object.fromEntries(
    [...text.matchAll(/([^\0=]+)=([^\0]*)/g)].map(([, key = "", value = ""]) => [key, value]),
  );

export async function observingLocalDriver(): Promise<ObservingDriver> {
  const driver = await localDriver();
  const members = (): RunningMember[] =>
    processesIn(driver.folder).flatMap((pid) => localMember(Number(pid)) ?? []);
  return {
    ...driver,
    runningMembers: () => Promise.resolve(members()),
    possibleEndpoints: () => members().map(endpointOf),
  };
}

/** @returns undefined if the process has exited, or only checks a backup */
function localMember(pid: number): RunningMember | undefined {
  let env: Record<string, string>;
  try {
    env = parseEnvironment(readFileSync(`/proc/${pid}/environ`, "utf8"));
  } catch {
    return undefined;
  }
  const dataDir = env["ETCD_DATA_DIR"];
  if (!dataDir?.includes("/members/")) return undefined;
  const hasExited = (): boolean => localMember(pid) === undefined;
  const send = (signal: NodeJS.Signals): Promise<void> => {
    if (!hasExited()) process.kill(pid, signal);
    return Promise.resolve();
  };
  const crash = async (): Promise<void> => {
    await send("SIGKILL");
    await pollUntil(hasExited, { timeoutMs: HANG_MS, intervalMs: 20 });
  };
  return {
    env,
    crash,
    freeze: () => send("SIGSTOP"),
    thaw: () => send("SIGCONT"),
    async deleteData(keepsRunning) {
      if (!keepsRunning) await crash();
      await rm(dataDir, { recursive: true, force: true, maxRetries: 5 });
    },
  };
}

export async function observingSshDriver(): Promise<ObservingDriver> {
  const machines = MACHINES.map(machineName);
  const lab = await SshLab.create(machines);
  onTestFinished(() => lab.dispose(), HANG_MS);
  const memberOn = async (machine: string): Promise<RunningMember[]> => {
    const environment = await lab.on(
      machine,
      'cat "/proc/$(systemctl show --value --property=MainPID etcd)/environ" 2>/dev/null || true',
    );
    if (environment === "") return [];
    const env = parseEnvironment(environment);
    return [
      {
        env,
        crash: () => lab.powerCycle(machine),
        freeze: () => lab.machine(machine).freeze(),
        thaw: () => lab.machine(machine).thaw(),
        async deleteData(keepsRunning) {
          if (!keepsRunning) await lab.on(machine, "systemctl stop etcd");
          await lab.on(machine, 'rm -rf "$1"', env["ETCD_DATA_DIR"]!);
        },
      },
    ];
  };
  return {
    ...sshDriver(lab, machines),
    runningMembers: async () => (await Promise.all(machines.map(memberOn))).flat(),
    possibleEndpoints: () => machines.map((machine) => lab.endpoint(machine)),
  };
}
