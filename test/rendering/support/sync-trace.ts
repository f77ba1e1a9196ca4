/** The lab's power cuts keep the page cache, so these tests read the order of system calls instead. */
import { dirname } from "node:path";

/** Prefix for a command. It writes the trace to this file. */
export const traceTo = (file: string): string =>
  `strace -o '${file}' --seccomp-bpf -f -qq -z -y -s 200 -e signal=none -e 'trace=/^(openat|rename.*|f?sync(fs)?|execve)$'`;

/**
 * Finds the files below `folders` that a power cut could leave empty: those that were renamed before they were synced,
 * and those that are not synced at the end of the trace. All folders must be on one file system.
 */
export function unsyncedFiles(trace: string, folders: RegExp): string[] {
  const dirty = new Set<string>();
  const renamed: string[] = [];
  let hasWritten = false;
  for (const line of trace.split("\n")) {
    const written = /O_(?:WRONLY|RDWR).* = \d+<(.*)>$/.exec(line)?.[1];
    if (written !== undefined && folders.test(written)) {
      dirty.add(written);
      hasWritten = true;
    }
    dirty.delete(/ fsync\(\d+<(.*?)>/.exec(line)?.[1] ?? "");
    if (/ sync(fs)?\(/.test(line)) dirty.clear();
    const from = / rename\w*\([^"]*"(?:\.?\/)?(.*?)"/.exec(line)?.[1];
    if (from !== undefined)
      renamed.push(
        ...[...dirty].filter((file) => [file, dirname(file)].some((path) => path.endsWith(`/${from}`))),
      );
  }
  if (!hasWritten) throw new Error(`the trace has no write to ${String(folders)}`);
  return [...new Set([...renamed, ...dirty])];
}
