/** Upgrades with `etcd.release` and `etcd.sha256` that fail, and their advice. */
import { rmSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { hostArchitecture } from "../../../lib/binaries/etcd-source";
import { CliProject } from "../../support/cli";
import { etcdOfRelease, newestRelease } from "../../support/etcd";
import { releaseServer } from "../../support/release-server";
import { succeeds } from "../../support/succeeds";
import { STEP_MS } from "../../support/timeouts";

/** Without the tests' etcd in PATH, a release can come only from its mirror. */
const WITHOUT_ETCD = { env: { PATH: process.env["PATH"] } };

/** Starts a mirror with a release, and returns the `etcd` keys for it. */
async function keysFor(release: string) {
  const mirror = await releaseServer(await etcdOfRelease(release));
  onTestFinished(() => mirror.close());
  return { release, sha256: { [hostArchitecture()!]: mirror.sha256 }, downloadBaseUrl: mirror.baseUrl };
}

/** Installs a release, and checks that all members run it. */
async function install(project: CliProject, etcd: Awaited<ReturnType<typeof keysFor>>): Promise<void> {
  await project.define({ etcd });
  await succeeds(project.run(["up"], WITHOUT_ETCD));
  expect(Object.values(project.running()).map(({ release }) => release)).toEqual(Array(3).fill(etcd.release));
}

test.for([
  ["back", newestRelease("3.6"), `of etcd.sha256, set etcd.release to ${newestRelease("3.6")} and run`],
  ["forward", newestRelease("3.7"), `set etcd.release to ${newestRelease("3.7")}`],
] as const)(
  "up: names the way %s if 3.7.3 cannot read the log",
  { timeout: STEP_MS },
  async ([, release, advice]) => {
    const project = await CliProject.create();
    const previous = await keysFor(newestRelease("3.6"));
    await install(project, await keysFor(newestRelease("3.5")));
    await project.succeeds("etcdctl", "put", "colour", "green");
    await install(project, previous);

    await project.define({ etcd: await keysFor("3.7.3") });
    const { code, output } = await project.run(["up"], WITHOUT_ETCD);
    console.log(output);
    expect(code, output).toBeGreaterThan(0);
    expect(output).toContain("unmarshal should never fail");
    expect(output).toContain(advice);

    await install(project, release === previous.release ? previous : await keysFor(release));
    expect(await project.succeeds("etcdctl", "get", "colour"), "lost write").toContain("green");
  },
);

test("up, roll and restore: refuse the checksum of a different release", { timeout: STEP_MS }, async () => {
  const [old, newer] = [await keysFor(newestRelease("3.6")), await keysFor(newestRelease("3.7"))];
  const project = await CliProject.create({ etcd: old });
  await succeeds(project.run(["up"], WITHOUT_ETCD));
  await project.succeeds("backup", "take");
  const pids = project.pids();

  await project.define({ etcd: { ...newer, sha256: old.sha256 } });
  for (const reason of [`has the folder "etcd-v${old.release}-`, "has a wrong checksum"]) {
    for (const command of [["up"], ["roll", "--all"], ["restore"]]) {
      const { code, output } = await project.run([...command, "--yes"], WITHOUT_ETCD);
      console.log(output);
      expect(code, output).toBe(2);
      expect(output).toContain(reason);
      expect(output).toContain("change etcd.release and etcd.sha256 together");
      expect(project.pids()).toEqual(pids);
    }
    rmSync(join(project.folder, "cache", "tarballs"), { recursive: true, force: true });
  }
  await install(project, newer);
});
