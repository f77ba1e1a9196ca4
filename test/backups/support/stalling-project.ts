import { chmodSync } from "node:fs";
import { join } from "node:path";
import { BackupProject } from "../../support/backup-project";

/** Returns a cluster with a backup and a later key. The next restore freezes all members that are running. */
export async function stallingProject({
  members = 1,
  stopped = [] as string[],
} = {}): Promise<BackupProject> {
  const project = await BackupProject.create({ members });
  const { cli } = project;
  const pidFile = join(cli.folder, "freeze");
  const freezeOnce = `case "$*" in *name=etcd-0*) kill -STOP $(cat ${pidFile}) && rm ${pidFile};; esac`;
  for (const program of ["etcd", "etcdutl"] as const) {
    const fault = program === "etcdutl" ? freezeOnce : "";
    await cli.write(program, `#!/bin/sh\n${fault}\nexec ${cli.etcd[program]} "$@"\n`);
    chmodSync(join(cli.folder, program), 0o755);
  }

  await project.run("up");
  await project.take();
  await cli.define({ members, local: { etcdPath: join(cli.folder, "etcd") } });
  for (const name of stopped) await cli.signal(name, "SIGKILL");
  // If the leader was killed, this also waits for the election, during which a restore cannot read the users.
  await project.etcdctl("put /app/late 1");
  await cli.write("freeze", Object.values(cli.pids()).join(" "));
  return project;
}
