import { MACHINE } from "../../rendering/machine-layout";
import type { Facts, Problem } from "./host";

const TAKE_OVER = 'to take it over, see "Take over an existing etcd" in docs/ssh.md';

/** A problem with an etcd that `up` has not installed. @param otherwise the remedy if it is not taken over */
export const oldEtcdProblem = (message: string, otherwise?: string): Problem => ({
  message,
  remedy: otherwise === undefined ? TAKE_OVER : `${TAKE_OVER}; ${otherwise}`,
  isOldEtcd: true,
});

/**
 * Purging Debian's or Ubuntu's `etcd-server` deletes the data folder and the user `etcd`, and disables `etcd.service`,
 * even years after the package was removed. dpkg keeps the script that does this until then.
 *
 * @param isInstalled whether `up` has used this machine
 */
export function oldPackageProblems(
  { purgeScripts = "", dataFolder, existing = "" }: Facts,
  isInstalled: boolean,
): Problem[] {
  const { mountPoint, dataDir, oldDataPrefix } = MACHINE;
  const paths = existing.split("\n");
  const hasOurData =
    isInstalled || paths.some((path) => path === `${dataDir}/member` || path.startsWith(oldDataPrefix));
  return [...purgeScripts.matchAll(/^\/var\/lib\/dpkg\/info\/(\w[\w.+:-]*)\.postrm$/gm)].map(
    ([script, name]) => {
      const message = `the package ${name} has a script that deletes ${mountPoint} when it is purged`;
      if (hasOurData) {
        return {
          message,
          remedy: `to keep the data, disable that script: \`sudo mv ${script} /root/\``,
          isWarning: isInstalled,
        };
      }
      const aside = `${mountPoint}-old-${new Date().toISOString().replace(/\D/g, "").slice(0, 14)}`;
      const commands = [
        ...(paths.includes("/usr/bin/etcd") ? ["systemctl stop etcd"] : []),
        ...(dataFolder === "folder" ? [`mv -T ${mountPoint} ${aside}`] : []),
        // A mount point cannot be renamed, and the script would empty it.
        ...(dataFolder === "mount"
          ? [
              `mkdir -m 700 ${aside}`,
              `find ${mountPoint} -mindepth 1 -maxdepth 1 -exec mv -t ${aside} {} +`,
              `chmod 755 ${mountPoint}`,
            ]
          : []),
        `apt purge ${name}`,
      ];
      const line = commands.map((command) => `sudo ${command}`).join(" && ");
      return oldEtcdProblem(
        message,
        `if that etcd is unused, move its data away, then purge it: \`${line}\``,
      );
    },
  );
}
