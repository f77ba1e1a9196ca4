import { spawn, type ChildProcess } from "node:child_process";
import { once } from "node:events";
import { firstLine, unref } from "../background-program";
import { processTree } from "../process-tree";

/**
 * Process 1 of the namespace. It exits when the test's process closes its standard input. The kernel then kills all
 * other processes in the namespace: https://man7.org/linux/man-pages/man7/pid_namespaces.7.html
 * It ignores SIGCHLD, so that orphans do not become zombies, which would block a machine's shutdown.
 */
const INIT = `
ip link set lo up || exit 1
echo up
exec env --ignore-signal=CHLD cat
`;

const isRoot = process.getuid?.() === 0;

/**
 * An isolated network that only has a loopback interface. All processes in it exit with {@link NetworkNamespace.remove}
 * or with the process that has created it.
 *
 * Needs `unshare` and `nsenter` (util-linux), `ip` (iproute2), and root or unprivileged user namespaces.
 */
export class NetworkNamespace {
  private constructor(
    private readonly holder: ChildProcess,
    /** PID outside of the namespace. */
    readonly initPid: number,
  ) {}

  /** @throws Error with the output of `unshare` if this machine does not allow it */
  static async create(): Promise<NetworkNamespace> {
    const asRoot = isRoot ? [] : ["--user", "--map-root-user"];
    // With its own /proc, so that it has the PIDs of the namespace.
    const namespaces = ["--net", "--pid", "--fork", "--kill-child", "--mount-proc"];
    const holder = spawn("unshare", [...asRoot, ...namespaces, "/bin/sh", "-c", INIT], {
      // In a new session, so that Ctrl-C only affects the test's process.
      detached: true,
      stdio: ["pipe", "pipe", "pipe"],
    });
    await firstLine(holder);
    unref(holder);
    const init = processTree(holder.pid!)[1];
    if (init === undefined) throw new Error("the namespace ended as soon as it was there");
    return new NetworkNamespace(holder, init.pid);
  }

  /** Wraps a command, so that it runs in the namespace and in the folder. */
  command(words: readonly string[], folder: string): [string, ...string[]] {
    const asRoot = isRoot ? [] : ["--user", "--preserve-credentials"];
    const enter = ["--target", String(this.initPid), ...asRoot, "--net", "--pid", "--mount"];
    // nsenter changes to the root folder.
    const stay = ["/bin/sh", "-c", 'cd "$1" && shift && exec "$@"', "sh"];
    return ["nsenter", ...enter, ...stay, folder, ...words];
  }

  /** Kills all processes in the namespace. */
  async remove(): Promise<void> {
    if (this.holder.exitCode !== null || this.holder.signalCode !== null) return;
    this.holder.ref();
    const exit = once(this.holder, "exit");
    this.holder.stdin?.end();
    await exit;
  }
}
