/** Hashes block writes. hashes.drills.ts has the slower commands, and the repairs. */
import { rmSync } from "node:fs";
import { expect, test } from "vitest";
import { LONG_TIMEOUT } from "../support/backup-project";
import { LONG_MS } from "../support/timeouts";
import { hashedCluster } from "./support/hashed-cluster";

test(
  "large databases: are hashed only on request, and before members change",
  { timeout: LONG_MS },
  async () => {
    const { project, hashes, growAboveLimit, follow, leader, damage } = await hashedCluster();
    const total = async () => (await hashes(0)) + (await hashes(1)) + (await hashes(2));
    await growAboveLimit();
    const before = await total();

    const report = await project.run(`verify ${LONG_TIMEOUT}`);
    const [, advice = ""] = report.split("– data consistency: not compared");
    for (const command of ["up", "roll --all --dry-run", `backup take ${LONG_TIMEOUT}`])
      await project.run(command);
    expect(await total()).toBe(before);

    expect((await follow(advice)).match(/requests may pause/g)).toHaveLength(3);
    expect(await total()).toBe(before + 3);
    for (const index of [0, 1, 2]) expect(await hashes(index, "hash"), "reads before HashKV").toBe(1);

    // A member without data would get a copy of the leader's.
    const damaged = await leader();
    const lost = `etcd-${(damaged + 1) % 3}`;
    await damage(damaged);
    await project.cli.signal(lost, "SIGKILL");
    rmSync(project.cli.memberFolder(lost).dataDir, { recursive: true });

    expect(await project.run("up", 4)).toContain("the running members have different data");
    expect(project.cli.pids(), "lost write").not.toHaveProperty(lost);
  },
);
