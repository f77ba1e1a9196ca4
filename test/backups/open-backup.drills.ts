/** Authentication after the restore of a backup that has none. */
import { chmodSync, rmSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { BackupProject, optionsAfter } from "../support/backup-project";
import { LONG_MS, WAIT } from "../support/timeouts";
import { isEnabled, killRestore, STOPPED } from "./support/access-project";

/** A running cluster with authentication, and a backup from before that. */
async function withOpenBackup(auth?: true | "keep") {
  const project = await BackupProject.create({ members: 1, auth: false });
  await project.run("up");
  await project.etcdctl("put /app/a 1");
  const backup = await project.take();
  await project.cli.define({ members: 1, auth: true });
  await project.run("up --yes");
  await project.cli.define({ members: 1, auth });
  return { project, backup };
}

describe("restore: a backup without authentication", { timeout: LONG_MS }, () => {
  test.for([true, undefined, "keep"] as const)(
    "auth %s: members that start alone have it on",
    async (auth) => {
      const { project } = await withOpenBackup(auth);
      await project.run("pki issue --client stranger");
      const resume = optionsAfter("continue with", await killRestore(project, STOPPED));
      await killRestore(project, "started as process", resume);

      await expect
        .poll(
          async () => (await project.cli.run("etcdctl --client stranger get /app/a".split(" "))).output,
          WAIT,
        )
        .toContain("permission denied");
      await project.restore(resume);
      expect(await isEnabled(project)).toBe(true);
      expect(await project.keys()).toEqual(["/app/a"]);
    },
  );

  test("members that serve while another one hangs have it on", async () => {
    const { project } = await withOpenBackup();
    const { cli } = project;
    const hangs = `[ "$ETCD_NAME" = etcd-2 ] && [ -e ${cli.folder}/hang ] && exec sleep 600`;
    for (const program of ["etcd", "etcdutl"] as const) {
      await cli.write(program, `#!/bin/sh\n${hangs}\nexec ${cli.etcd[program]} "$@"\n`);
      chmodSync(join(cli.folder, program), 0o755);
    }
    await cli.write("hang", "");
    await cli.define({ members: 3, local: { etcdPath: join(cli.folder, "etcd") } });

    expect(await project.run("restore --yes --timeout 5s", 4)).toContain("the restore is not finished");
    expect(await project.etcdctl(`auth status --endpoints ${cli.endpoints(1)[0]}`)).toContain("Status: true");
    rmSync(join(cli.folder, "hang"));
    await project.restore();
  });

  test("stopped members keep it on, unless the definition has auth: false", async () => {
    const { project, backup } = await withOpenBackup("keep");
    await project.run("down");
    await project.restore();
    expect(await isEnabled(project)).toBe(true);

    await project.cli.define({ members: 1, auth: false });
    await project.restore(`--from ${backup} --start-over`);
    expect(await isEnabled(project)).toBe(false);
  });

  test("without certificates from pki, its users need auth: false", async () => {
    const project = await BackupProject.create({ members: 1, tls: false });
    await project.run("up");
    const backup = await project.take();
    for (const line of ["user add root:secret", "auth enable"]) await project.etcdctl(line);
    await project.restore("--user root:secret");
    expect(await project.etcdctl("auth status --user root:secret")).toContain("Status: true");

    const options = `--from ${backup} --start-over --with-users --user root:secret`;
    expect(await project.run(`restore --yes ${options}`, 2)).toContain("set auth: false");
    await project.cli.define({ members: 1, tls: false, auth: false });
    await project.restore(options);
    expect(await isEnabled(project)).toBe(false);
  });
});
