/** Backups and repairs of a local cluster in which a member has corrupt data. */
import { readFileSync, renameSync } from "node:fs";
import { gunzipSync } from "node:zlib";
import { expect, test } from "vitest";
import { BackupProject, LONG_TIMEOUT } from "../support/backup-project";
import { raiseCorruptAlarm, replaceInDatabase } from "../support/corruption";
import { LONG_MS } from "../support/timeouts";

const [GOOD, BAD] = ["original-data", "modified-data"];

async function setUp(members: number) {
  const project = await BackupProject.create({ members });
  const { cli } = project;
  await project.run("up");
  await project.etcdctl(`put /app/a ${GOOD}`);
  const endpoint = (index: number): string => cli.endpoints(members)[index]!;
  const valueOn = (index: number): Promise<string> =>
    project.etcdctl(`get /app/a --print-value-only --endpoints=${endpoint(index)}`);
  return {
    project,
    /** @returns the output of the `up` that starts the member again */
    corrupt: async (index: number, text = BAD): Promise<string> => {
      const name = `etcd-${index}`;
      await valueOn(index);
      await cli.signal(name, "SIGTERM");
      await expect.poll(() => cli.pids(), { timeout: 60_000 }).not.toHaveProperty(name);
      await replaceInDatabase(cli.memberFolder(name).dataDir, GOOD, text);
      return (await cli.run(["up"])).output;
    },
    alarm: (index: number) => raiseCorruptAlarm({ ...project.connection(), endpoints: [endpoint(index)] }),
    /** Follows the first advice about corrupt data, and checks the data of each member. */
    follow: async (advice: string): Promise<string> => {
      const [, ...commands] =
        /Run `cdktf-etcd (up.*?|backup take.*?)`(?:, which .*? Then run `cdktf-etcd (restore.*?)`)?/.exec(
          advice.replaceAll(/\s+/g, " "),
        ) ?? expect.fail(advice);
      let output = "";
      for (const command of commands.filter(Boolean)) {
        output += command.startsWith("restore") ? await project.restoreLatest() : await project.run(command);
      }
      await project.etcdctl("put /app/b 1");
      for (let index = 0; index < members; index += 1)
        expect(await valueOn(index), "lost write").toBe(`${GOOD}\n`);
      return output;
    },
    isGood: (backup: string): boolean => gunzipSync(readFileSync(project.pathOf(backup))).includes(GOOD),
  };
}

test(
  "corrupt members: backups avoid them, and the advice repairs the cluster",
  { timeout: LONG_MS },
  async () => {
    const { project, corrupt, alarm, follow, isGood } = await setUp(3);
    const advice = await corrupt(0);
    expect(await project.take()).toMatch(/^\d.*_etcd-1\.db/);
    // If the leader is corrupt, its alarm names a sound member.
    await alarm(1);
    const backup = await project.take();
    expect(backup).toMatch(/^\d.*_etcd-2\.db/);
    expect(isGood(backup)).toBe(true);
    const output = await follow(advice);
    expect(output).toContain("etcd-0: moved its data to");
    expect(output).not.toContain("etcd-1: replace");

    // The user removes a member by hand, which leaves its alarm behind.
    await alarm(2);
    const [id] = /\w+(?=, started, etcd-2)/.exec(await project.etcdctl("member list"))!;
    await expect
      .poll(async () => (await project.cli.etcdctl(["member", "remove", id])).output, {
        timeout: 60_000,
        interval: 500,
      })
      .toMatch(/removed from|not found/);
    await expect.poll(() => project.cli.pids(), { timeout: 60_000 }).not.toHaveProperty("etcd-2");
    const { dataDir } = project.cli.memberFolder("etcd-2");
    renameSync(dataDir, `${dataDir}-old`);
    expect(await follow(await project.run(`verify --checks no-alarms ${LONG_TIMEOUT}`, 1))).toContain(
      "disarmed",
    );

    await corrupt(0);
    expect(await project.restoreLatest()).toMatch(/to undo this.* before-restore_\S+_etcd-[12]\.db/);

    // The running members differ, so the stopped one could get a corrupt snapshot, and complete a wrong majority.
    await corrupt(0);
    const refusal = await corrupt(1, "replaced-data");
    expect(project.cli.pids(), refusal).not.toHaveProperty("etcd-1");
    const restored = await follow(refusal);
    expect(restored).toContain("warning: the data of etcd-0 and etcd-2 may be corrupt");
    const saved = [...restored.matchAll(/^saved (suspect_\S+)/gm)].map(([, name]) => isGood(name!));
    expect(saved.toSorted()).toEqual([false, true]);
  },
);
