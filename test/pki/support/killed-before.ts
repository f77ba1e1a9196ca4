import fs from "node:fs";
import { syncBuiltinESMExports } from "node:module";

const { renameSync, linkSync, rmSync, mkdirSync, openSync } = fs;
const REAL = { renameSync, linkSync, rmSync, mkdirSync, openSync };

function use(functions: object): void {
  Object.assign(fs, functions);
  syncBuiltinESMExports();
}

/**
 * Simulates a process that is killed before it renames the temporary file with this 0-based number: from then on, each
 * file operation fails, including cleanup. The lock is released, because this process lives on.
 */
export async function killedBefore(file: number, work: () => Promise<unknown>): Promise<boolean> {
  let [left, isDead] = [file, false];
  const mortal = Object.entries(REAL).map(([name, real]) => [
    name,
    (...args: unknown[]) => {
      if (name === "renameSync") isDead ||= left-- === 0;
      if (isDead && !String(args[0]).endsWith(".lock")) throw new Error("killed");
      return (real as (...all: unknown[]) => unknown)(...args);
    },
  ]);
  use(Object.fromEntries(mortal) as object);
  try {
    await work();
  } catch (error) {
    if (!isDead) throw error;
  } finally {
    use(REAL);
  }
  return isDead;
}
