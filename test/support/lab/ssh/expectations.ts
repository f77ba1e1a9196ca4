/** Steps and assertions that the tests of the ssh target share. */
import { stripVTControlCharacters } from "node:util";
import { expect } from "vitest";
import { endGroup, type RunningCli } from "../../captured-program";
import { STACK } from "../../cli";
import { WriteLoad } from "../../load/write-load";
import { patientEtcdctl } from "../../patient-etcdctl";
import { HANG_MS } from "../../timeouts";
import { CLI, THREE, type SshLab } from "./ssh-lab";

/** Long enough for a busy machine, but the command reports its error before the lab kills it. */
export const TIMEOUT = `${HANG_MS / 2000}s`;
export const UP = ["up", "--yes", "--timeout", TIMEOUT] as const;

export const up = (lab: SshLab, ...args: readonly string[]): Promise<string> => lab.succeeds(...UP, ...args);

/** @returns the standard output */
export const etcdctl = (lab: SshLab, ...args: readonly string[]): Promise<string> =>
  patientEtcdctl(args, async (all) => (await lab.runChecked(["etcdctl", ...all])).stdout);

/** Runs a command that must fail without changing the machines. @returns its output */
export async function refuses(
  lab: SshLab,
  args: readonly string[],
  machines: readonly string[] = THREE,
): Promise<string> {
  const before = await lab.fingerprint(machines);
  const { code, output } = await lab.run(...args);
  if (process.env["DRILLS"] === "all") console.log(output);
  expect(code ?? 0, output).toBeGreaterThan(0);
  expect(output).not.toMatch(STACK);
  expect(await lab.fingerprint(machines), output).toEqual(before);
  return output;
}

/** Runs a command that must fail, and may change the machines. @returns its output */
export async function fails(lab: SshLab, ...args: readonly string[]): Promise<string> {
  const { code, output } = await lab.run(...args);
  console.log(`$ cdktf-etcd ${args.join(" ")}\n${output}`);
  expect(code, output).toBe(4);
  return output;
}

/** Returns the outcome and the reasons of the check `reboot-readiness`. */
export async function readiness(lab: SshLab, ...args: readonly string[]): Promise<string> {
  const { stdout } = await lab.run("verify", "--output", "json", "--call-timeout", "30s", ...args);
  const { checks } = JSON.parse(stdout) as {
    checks: { id: string; outcome: string; results: { reason: string }[] }[];
  };
  const { outcome, results } = checks.find(({ id }) => id === "reboot-readiness")!;
  return [outcome, ...results.map(({ reason }) => reason)].join("\n");
}

/** Matches a row of the table of problems. */
export const problemRow = (machine: string, message: string): RegExp =>
  new RegExp(`^\\W*${machine}\\b.*${message}`, "m");

/** Returns the commands with sudo that some advice quotes. */
export const sudoCommands = (output: string): string[] => output.match(/(?<=`)sudo [^`]+/g) ?? [];

/** IDs of the voting members, by name. Fails if the cluster has any other member. */
export async function voters(lab: SshLab): Promise<Record<string, string>> {
  const list = await etcdctl(lab, "member", "list");
  expect(list).not.toMatch(/, unstarted,|, true$/m);
  return Object.fromEntries(
    [...list.matchAll(/^(\w+), started, (\S+),/gm)].map(([, id = "", name = ""]) => [name, id]),
  );
}

export async function expectVoters(lab: SshLab, names: readonly string[]): Promise<void> {
  expect(Object.keys(await voters(lab)).toSorted()).toEqual(names);
}

/** A property of etcd.service, e.g. `ActiveState`. */
export const unitProperty = (lab: SshLab, machine: string, property: string): Promise<string> =>
  lab.on(machine, 'systemctl show --value --property="$1" etcd.service', property);

/** Checks the environment of the running processes, because a changed file alone has no effect. */
export async function expectSetting(
  lab: SshLab,
  assignment: string,
  machines: readonly string[] = THREE,
): Promise<void> {
  for (const machine of machines) {
    const environment = await lab.on(
      machine,
      'cat "/proc/$1/environ"',
      await unitProperty(lab, machine, "MainPID"),
    );
    expect(environment.split("\0"), machine).toContain(assignment);
  }
}

/** Checks that each member was restarted once, and that no two were stopped at the same time. */
export function expectRolled(output: string): void {
  const steps = output.match(/\betcd\d+: (restarting|started)/g) ?? [];
  const order = [...new Set(steps.map((step) => step.replace(/:.*/, "")))];
  expect(order.toSorted(), output).toEqual(THREE);
  expect(steps, `lost quorum:\n${output}`).toEqual(
    order.flatMap((name) => [`${name}: restarting`, `${name}: started`]),
  );
}

/**
 * Runs an action while a client writes, and checks that no acknowledged write is lost.
 * @param machines the machines that run a member after the action
 */
export async function underLoad<Result>(
  lab: SshLab,
  action: (load: WriteLoad) => Promise<Result>,
  machines: readonly string[] = THREE,
): Promise<Result> {
  const load = new WriteLoad({
    endpoints: machines.map((name) => lab.endpoint(name)),
    tls: lab.tls,
    wrap: (words) => lab.host.namespace.command(words, lab.folder),
  });
  try {
    await load.acknowledgedAfter(Date.now(), 3);
    const result = await action(load);
    await load.acknowledgedAfter(Date.now(), 3);
    expect((await load.check()).problems).toEqual([]);
    return result;
  } finally {
    await load.stop();
  }
}

/** Waits until a program prints the text. Fails if it exits first. */
export function printed(running: RunningCli, text: RegExp): Promise<RegExpExecArray> {
  return new Promise((resolve, reject) => {
    const check = (): void => {
      const match = text.exec(running.output());
      if (match !== null) resolve(match);
    };
    for (const stream of [running.child.stdout, running.child.stderr]) stream?.on("data", check);
    check();
    running.result.then(
      ({ output }) => reject(new Error(`the command did not print ${String(text)}:\n${output}`)),
      reject,
    );
  });
}

export type Interruption = "Ctrl-C" | "SIGKILL" | "a lost connection" | "a power cut";

/**
 * Interrupts a command, or the member's machine, at the first line `MEMBER: STEP`. The exit code is not checked,
 * because the command may recover from a fault of the machine.
 */
export async function interrupt(
  lab: SshLab,
  args: readonly string[],
  step: string,
  by: Interruption,
): Promise<void> {
  const running = lab.start([...CLI, ...args]);
  const [, machine = ""] = await printed(running, new RegExp(`(etcd\\d+): ${step}`));
  if (by === "a power cut") await lab.powerCycle(machine);
  else if (by === "a lost connection") await lab.dropSshConnections(machine);
  else endGroup(running.child, by === "Ctrl-C" ? "SIGINT" : by);
  const { output, stderr, tookMs } = await running.result;
  expect(output).not.toMatch(STACK);
  if (by === "Ctrl-C") expect(stderr).toMatch(/run the same command again.*\n$/);
  if (tookMs >= HANG_MS) expect.fail(`the command hung after ${by}:\n${output}`);
}

/** Runs a program in a terminal, and types the answer at each of `count` prompts. @returns the output */
export async function answerPrompt(
  lab: SshLab,
  words: readonly string[],
  prompt: RegExp,
  answer: string | (() => Promise<string>),
  count = 1,
): Promise<string> {
  const terminal =
    'rm -f keyboard; mkfifo keyboard; script --quiet --flush --return --command "$1" /dev/null <>keyboard';
  const running = lab.start(["/bin/sh", "-ec", terminal, "sh", words.map((word) => `'${word}'`).join(" ")]);
  for (let nth = 1; nth <= count; nth++) {
    await printed(running, new RegExp(`(?:(?:${prompt.source})[^]*?){${nth}}`, prompt.flags));
    await lab.write("keyboard", `${typeof answer === "string" ? answer : await answer()}\r`);
  }
  const { code, output } = await running.result;
  expect(code, output).toBe(0);
  return stripVTControlCharacters(output);
}

export const RESTORE = ["restore", "--yes", "--timeout", TIMEOUT] as const;

/** Does what the timers do every hour. */
export async function hourlyBackup(lab: SshLab, machines: readonly string[] = THREE): Promise<void> {
  const run =
    "systemctl is-active etcd-backup.timer; systemctl start etcd-backup || ! journalctl -u etcd-backup >&2 || exit 1";
  const hour = (): number => new Date().getUTCHours();
  // If the hour changes in between, it may be no member's turn.
  for (let began = -1; began !== hour();) {
    began = hour();
    // On a busy machine, a request can time out.
    await Promise.all(machines.map((name) => lab.on(name, run).catch(() => lab.on(name, run))));
  }
}
