import { chmodSync, existsSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { startTimeOf } from "../../lib/common/process-identity";
import { BackupProject, LONG_TIMEOUT, optionsAfter } from "../support/backup-project";
import { LONG_MS } from "../support/timeouts";

test(
  "restore: a full disk of one local member ends the preparation of the others",
  { timeout: LONG_MS },
  async () => {
    const project = await BackupProject.create({ tls: false });
    const { cli } = project;
    const pidFile = join(cli.folder, "pids");
    const scripts = {
      etcd: "",
      // The first time, etcd-1 fails as soon as the two others hang.
      etcdutl: `[ -e ${pidFile}.done ] || case "$*" in
      *--name=etcd-1*)
        until [ "$(cat ${pidFile} | wc -l)" -eq 2 ]; do sleep 0.1; done
        touch ${pidFile}.done
        echo "Error: write db: no space left on device" >&2; exit 1 ;;
      *--name=etcd-*) echo $$ >>${pidFile}; exec sleep 3600 ;;
    esac`,
    };
    for (const program of ["etcd", "etcdutl"] as const) {
      await cli.write(program, `#!/bin/sh\n${scripts[program]}\nexec ${cli.etcd[program]} "$@"\n`);
      chmodSync(join(cli.folder, program), 0o755);
    }
    await cli.define({ tls: false, local: { etcdPath: join(cli.folder, "etcd") } });
    await project.run("up");
    await project.etcdctl("put /app/a 1");
    await project.take();
    await project.etcdctl("del /app/a");
    const members = cli.pids();

    const output = await project.run(`restore --yes ${LONG_TIMEOUT}`, 4);
    expect(output).toMatch(
      /cannot restore etcd-1: write db: no space left on device\n {2}free some disk space/,
    );
    const hanging = readFileSync(pidFile, "utf8").trim().split("\n");
    expect(hanging.map((pid) => startTimeOf(Number(pid)))).toEqual([undefined, undefined]);
    expect(existsSync(join(cli.stateDir, "restoring"))).toBe(false);
    expect(readdirSync(project.temporaryFolder)).toEqual([]);
    expect(cli.pids()).toEqual(members);

    await project.run(`restore --yes ${optionsAfter("to retry", output)}`);
    expect(await project.keys()).toEqual(["/app/a"]);
  },
);
