/** Checks `etcd.dataDir` on the machines. `up` changes owners in this folder, and `down` deletes in it. */
import { constants } from "node:fs";
import { posix } from "node:path";
import { UsageError } from "../../common/errors";
import { quoteForShell } from "../../common/messages";
import { backupFolderOf } from "../../rendering/backup-files";
import type { Fleet } from "./fleet";
import { lines, type Facts, type Host, type Problem } from "./host";

/**
 * Throws if `etcd.dataDir` has changed since the cluster was deployed. With a new path, the data would seem lost, and
 * `down` would delete the wrong files.
 */
export function refuseOtherDataFolder(fleet: Fleet): void {
  for (const host of fleet.own) {
    const installed = fleet.installedOn(host).variables.get("ETCD_DATA_DIR");
    const folder = fleet.record.dataDir ?? (installed && posix.dirname(installed));
    if (folder !== undefined && folder !== fleet.cluster.dataDir) {
      throw new UsageError(`etcd.dataDir cannot be changed: the members have their data in ${folder}`, {
        remedy: `set etcd.dataDir: ${folder}`,
      });
    }
  }
}

/**
 * Reports these problems with the folders on a machine:
 * - `etcd.dataDir` contains unrelated files before etcd is installed
 * - users other than root can write to `etcd.dataDir` or a parent folder
 * - the user `etcd` cannot enter a folder on the path to its data, binaries, configuration or certificates
 */
export function* dataFolderProblems(
  fleet: Fleet,
  host: Host,
  { openDataFolder, closedFolders, dataEntries }: Facts,
  isNew: boolean,
): Iterable<Problem> {
  // The facts come from the shell functions `check_data_folder` and `closed_folders`.
  const { dataDir } = fleet.cluster;
  const backups = `${backupFolderOf(fleet.cluster).folder}/`;
  const foreign = lines(dataEntries).find((path) => !backups.startsWith(`${path}/`));
  if (foreign !== undefined && !fleet.isOwn(host)) {
    yield {
      message: `${dataDir} is not an empty folder: found ${foreign}`,
      remedy: "move that away, or set etcd.dataDir to a new folder",
    };
  }

  if (openDataFolder !== undefined) {
    const folder = quoteForShell(openDataFolder);
    yield {
      message: `${openDataFolder} must belong to root, and others must not be able to write to it`,
      // The mode comes first: the user etcd may own the folder, and a running member exits if it cannot enter it.
      remedy: `if nothing else uses it, run \`sudo chmod go-w,o+x ${folder} && sudo chown root: ${folder}\``,
      isWarning: !isNew,
    };
  }

  // Even for a running member, this is not just a warning: it would not start again.
  for (const line of lines(closedFolders)) {
    const [, mode = "", folder = ""] = /^(\d+) (.*)/.exec(line) ?? [];
    // The command that gives this folder to root also lets etcd enter it.
    if (folder === "/etc/etcd" && fleet.withOpenConfig.includes(host)) continue;

    // If the user etcd owns the folder, only the owner's permissions apply.
    const who = (parseInt(mode, 8) & constants.S_IXUSR) === 0 ? "a" : "go";
    yield {
      message: `the user etcd cannot enter ${folder}`,
      remedy: `check that no secret in it is world-readable, then run \`sudo chmod ${who}+x ${quoteForShell(folder)}\``,
    };
  }
}
