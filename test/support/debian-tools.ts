/**
 * Programs that validate the files that we render. They are taken from PATH, or from Debian packages that are unpacked
 * into the cache but not installed: cloud-init would otherwise run when the developer's machine boots.
 */
import { access, mkdir, readdir } from "node:fs/promises";
import { delimiter, join } from "node:path";
import { defaultCacheDir, publishFolder, withScratchFolder } from "../../lib/binaries/cache";
import {
  distributionCodename,
  distributionSources,
  readAptSources,
} from "../../lib/binaries/debian/apt-sources";
import { PrivateApt } from "../../lib/binaries/debian/private-apt";

/** The command and complete environment for a tool. */
interface ToolCommand {
  readonly command: readonly [string, ...string[]];
  readonly env: NodeJS.ProcessEnv;
}

interface Tool {
  readonly package: string;
  /** Path of the program in the unpacked packages. */
  command(root: string): Promise<ToolCommand["command"]>;
}

const TOOLS = {
  haproxy: {
    package: "haproxy",
    command: (root) => Promise.resolve([join(root, "usr/sbin/haproxy")]),
  },
  rclone: {
    package: "rclone",
    command: (root) => Promise.resolve([join(root, "usr/bin/rclone")]),
  },
  shellcheck: {
    package: "shellcheck",
    command: (root) => Promise.resolve([join(root, "usr/bin/shellcheck")]),
  },
  "systemd-analyze": {
    package: "systemd",
    command: (root) => Promise.resolve([join(root, "usr/bin/systemd-analyze")]),
  },
  prometheus: {
    package: "prometheus",
    command: (root) => Promise.resolve([join(root, "usr/bin/prometheus")]),
  },
  "prometheus-node-exporter": {
    package: "prometheus-node-exporter",
    command: (root) => Promise.resolve([join(root, "usr/bin/prometheus-node-exporter")]),
  },
  strace: {
    package: "strace",
    command: (root) => Promise.resolve([join(root, "usr/bin/strace")]),
  },
  "cloud-init": {
    package: "cloud-init",
    // The script uses /usr/bin/python3, which does not exist if Python was unpacked, too.
    command: async (root) => [await debianPython(root), "-m", "cloudinit.cmd.main"],
  },
} as const satisfies Record<string, Tool>;

export type ToolName = keyof typeof TOOLS;

export async function debianTool(name: ToolName): Promise<ToolCommand> {
  if (await onPath(name)) return { command: [name], env: process.env };
  const codename = await distributionCodename();
  const root = join(defaultCacheDir(), "test", "tools", `${name}-${codename}`);
  if (!(await exists(root))) await unpackClosure(name, codename, root);
  return { command: await TOOLS[name].command(root), env: await environmentFor(root) };
}

async function unpackClosure(name: ToolName, codename: string, root: string): Promise<void> {
  const sources = distributionSources(await readAptSources(), codename);
  if (sources.length === 0) {
    throw new Error(
      `${name} not found in PATH, and apt on this machine has no mirror to download it from: install ${name}`,
    );
  }
  await withScratchFolder(join(defaultCacheDir(), "test"), name, async (scratch) => {
    const aptRoot = join(scratch, "apt");
    await mkdir(aptRoot);
    try {
      const apt = await PrivateApt.create(aptRoot, sources, { dpkgStatus: "/var/lib/dpkg/status" });
      await apt.update();
      const wanted = TOOLS[name].package;
      // The packages that apt would install, including missing dependencies.
      const plan = await apt.run(["install", "--no-install-recommends", "--simulate", "-qq", wanted]);
      const missing = [...plan.matchAll(/^Inst (\S+)/gm)].map((match) => match[1]!);
      const packages = new Set([wanted, ...missing]);
      const files = await apt.download([...packages], join(scratch, "debs"));
      await publishFolder(root, async (folder) => {
        for (const file of files) await apt.unpack(file, folder);
      });
    } catch (error) {
      throw new Error(`cannot download ${name} from this machine's Debian mirror: ${String(error)}`, {
        cause: error,
      });
    }
  });
}

async function environmentFor(root: string): Promise<NodeJS.ProcessEnv> {
  const libraries: string[] = [];
  for (const folder of [join(root, "lib"), join(root, "usr/lib")]) {
    const names = await readdir(folder).catch(() => []);
    for (const name of names.filter((entry) => /-linux-gnu/.test(entry))) {
      // systemd's programs load their private library from an absolute path, unless this variable is set.
      libraries.push(join(folder, name), join(folder, name, "systemd"));
    }
  }
  const unitFolders = [join(root, "lib/systemd/system"), join(root, "usr/lib/systemd/system")];
  return {
    ...process.env,
    PATH: [join(root, "usr/bin"), join(root, "bin"), process.env["PATH"]].join(delimiter),
    LD_LIBRARY_PATH: libraries.join(delimiter),
    PYTHONPATH: join(root, "usr/lib/python3/dist-packages"),
    PYTHONDONTWRITEBYTECODE: "1",
    // An empty last entry adds the default folders: systemd.unit(5).
    SYSTEMD_UNIT_PATH: `${unitFolders.join(delimiter)}${delimiter}`,
  };
}

async function debianPython(root: string): Promise<string> {
  const unpacked = join(root, "usr/bin/python3");
  // Not the first one in PATH, because compiled modules of the packages do not work with pyenv's Python.
  return (await exists(unpacked)) ? unpacked : "/usr/bin/python3";
}

async function onPath(name: string): Promise<boolean> {
  for (const folder of (process.env["PATH"] ?? "").split(delimiter)) {
    if (folder !== "" && (await exists(join(folder, name)))) return true;
  }
  return false;
}

function exists(file: string): Promise<boolean> {
  return access(file).then(
    () => true,
    () => false,
  );
}
