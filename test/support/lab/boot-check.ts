import type { Machine } from "./hypervisor/machine";
import type { VirtualMachine } from "./hypervisor/virtual-machine";

/** Units that the user data starts. */
const UNITS = [
  "etcd.service",
  "etcd-setup.service",
  "etcd-data-volume.service",
  "etcd-sync.service",
  "etcd-restore.service",
  "var-lib-etcd.mount",
] as const;

/** Log messages of this project's programs and of etcd that indicate a problem. */
const ERROR = /FAILED|REFUSED|"level":"(?:error|fatal|panic)"/;

/** Current problems of a machine. */
export async function bootProblems(machine: Machine | VirtualMachine): Promise<string[]> {
  if (!machine.isOn) return [`${machine.name} is off`];
  const found = [
    ...(await cloudInitProblems(machine)),
    ...(await unitProblems(machine)),
    ...(await unknownSettings(machine)),
  ];
  return found.map((problem) => `${machine.name}: ${problem}`);
}

interface CloudInitStatus {
  readonly status: string;
  readonly extended_status?: string;
  readonly errors: readonly string[];
  readonly recoverable_errors?: Readonly<Record<string, readonly string[]>>;
}

/** https://docs.cloud-init.io/en/latest/explanation/failure_states.html */
async function cloudInitProblems(machine: Machine | VirtualMachine): Promise<string[]> {
  const { stdout } = await machine.exec(["cloud-init", "status", "--format=json"]);
  const { status, extended_status, errors, recoverable_errors = {} } = JSON.parse(stdout) as CloudInitStatus;
  const recoverable = Object.entries(recoverable_errors).flatMap(([level, texts]) =>
    texts.map((text) => `cloud-init: ${level}: ${text}`),
  );
  const problems = [...errors.map((error) => `cloud-init: ${error}`), ...recoverable];
  const isDone = (extended_status ?? status) === "done";
  return isDone ? problems : [`cloud-init is not done: ${extended_status ?? status}`, ...problems];
}

async function unitProblems(machine: Machine | VirtualMachine): Promise<string[]> {
  const failed = await machine.run(["systemctl", "list-units", "--failed", "--plain", "--no-legend"]);
  const names = new Set(failed.split("\n").flatMap((line) => line.split(" ")[0] || []));
  // It runs the user's commands, and a test lets one of them fail.
  names.delete("etcd-additions.service");
  const properties = ["--property=Id,ActiveState,SubState,Result,NRestarts"];
  const shown = await machine.run(["systemctl", "show", ...UNITS, ...properties]);
  const problems: string[] = [];
  for (const block of shown.split("\n\n")) {
    const unit = Object.fromEntries(block.split("\n").map((line) => line.split("=", 2))) as Unit;
    const isUp = unit.Id !== "etcd.service" || unit.ActiveState === "active";
    // systemd does not list units as failed if it will restart them.
    const isRetried = unit.SubState.startsWith("auto-restart") || Number(unit.NRestarts ?? 0) > 0;
    if (isUp && !isRetried) continue;
    names.delete(unit.Id);
    problems.push(`${unit.Id} is ${unit.ActiveState} (${unit.SubState}, ${unit.NRestarts ?? 0} restarts)`);
    problems.push(...(await errorLines(machine, unit.Id)));
  }
  for (const name of names) problems.push(`${name} failed`, ...(await errorLines(machine, name)));
  return problems;
}

/** etcd only logs a warning for unknown variables. */
async function unknownSettings(machine: Machine | VirtualMachine): Promise<string[]> {
  const run = await machine.run(["systemctl", "show", "etcd.service", "--property=InvocationID", "--value"]);
  const words = ["--output=cat", "--grep=unrecognized environment variable"];
  const { stdout } = await machine.exec(["journalctl", `_SYSTEMD_INVOCATION_ID=${run.trim()}`, ...words]);
  return stdout.split("\n").filter((line) => line !== "");
}

interface Unit {
  readonly Id: string;
  readonly ActiveState: string;
  readonly SubState: string;
  readonly Result: string;
  readonly NRestarts?: string;
}

/** The unit's error messages, or its last log lines. */
async function errorLines(machine: Machine | VirtualMachine, unit: string): Promise<string[]> {
  const { stdout } = await machine.exec(["journalctl", `--unit=${unit}`, "--output=cat", "--lines=200"]);
  const lines = stdout.split("\n").filter((line) => line.trim() !== "");
  const errors = lines.filter((line) => ERROR.test(line));
  const chosen = errors.length > 0 ? errors : lines;
  return [...new Set(chosen)].slice(-3).map((line) => `  ${line.slice(0, 500)}`);
}
