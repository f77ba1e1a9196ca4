import { readdirSync, readFileSync } from "node:fs";

interface TreeProcess {
  readonly pid: number;
  /** Name of the program, at most 15 characters on Linux. */
  readonly name: string;
}

/** Returns a process and all its running descendants, without zombies. */
export function processTree(root: number): TreeProcess[] {
  const all = fromProc().filter(({ state }) => !state.startsWith("Z"));
  const tree = all.filter(({ pid }) => pid === root);
  for (let level: readonly FoundProcess[] = tree; level.length > 0;) {
    const parents = level.map(({ pid }) => pid);
    level = all.filter(({ parent }) => parents.includes(parent));
    tree.push(...level);
  }
  return tree.map(({ pid, name }) => ({ pid, name }));
}

interface FoundProcess extends TreeProcess {
  readonly parent: number;
  readonly state: string;
}

function fromProc(): FoundProcess[] {
  return readdirSync("/proc")
    .filter((entry) => /^\d+$/.test(entry))
    .flatMap((entry) => {
      // The name can contain spaces and parentheses: proc_pid_stat(5).
      const match = /^(\d+) \((.*)\) (\S) (\d+) /s.exec(statOf(entry));
      return match === null
        ? []
        : [{ pid: Number(match[1]), name: match[2] ?? "", state: match[3] ?? "", parent: Number(match[4]) }];
    });
}

function statOf(pid: string): string {
  try {
    return readFileSync(`/proc/${pid}/stat`, "utf8");
  } catch {
    return "";
  }
}
