/** Promotions with a certificate's user, which followers do not forward: https://github.com/etcd-io/etcd/issues/20757 */
import { expect, onTestFinished, test, vi } from "vitest";
import { etcdApi } from "../../lib/changes/etcd-api";
import { askMembers } from "../../lib/changes/membership";
import { CliProject } from "../support/cli";
import { etcdOfRelease, RELEASES } from "../support/etcd";
import { RawCluster } from "../support/raw-cluster";
import { MEMBER_CHANGE, SLOW_MS } from "../support/timeouts";

test.each(RELEASES)("promotion: asks only the leader of etcd %s", { timeout: SLOW_MS }, async (release) => {
  const project = await CliProject.create();
  const cluster = await RawCluster.start({ binaries: await etcdOfRelease(release), tls: {} });
  onTestFinished(() => cluster.stop());
  for (const user of ["root", "operator"]) {
    await cluster.etcdctl(["user", "add", user, "--no-password"]);
    await cluster.etcdctl(["user", "grant-role", user, "root"]);
  }
  await cluster.etcdctl(["auth", "enable"]);
  await cluster.addLearner("learner");

  const verify = await project.run(["verify", ...cluster.cliOptions, "--checks", "learners"]);
  const [, advice = ""] = /`cdktf-etcd (etcdctl [^`]*promote[^`]*)`/.exec(verify.stdout) ?? [];
  const leader = cluster.member(await cluster.leader());
  const followers = cluster.members.filter((member) => member !== leader);
  const viaFollowers = advice.replace(
    cluster.endpoints.join(),
    followers.map(({ endpoint }) => endpoint).join(),
  );
  expect((await project.shell(`$CLI ${viaFollowers.replace("promote", "prom")}`)).stderr).toContain(
    "use the endpoints of all members",
  );

  await vi.waitFor(async () => expect((await project.shell(`$CLI ${advice}`)).code).toBe(0), MEMBER_CHANGE);
  const { listed } = (await askMembers(cluster.endpoints, cluster))!;
  const promoted = listed.find(({ name }) => name === "learner")!;
  expect(promoted.isLearner).toBe(false);

  // `up` repeats a promotion whose response was lost. Each call starts with a random member.
  const api = etcdApi(() => cluster, { signal: new AbortController().signal, onLine: () => undefined });
  const others = listed.filter((member) => member !== promoted);
  for (let count = 0; count < 5; count += 1) await api.promote(others, promoted, SLOW_MS, async () => {});

  for (const member of cluster.members)
    expect(member.log).not.toMatch(/failed to promote a member.*user name is empty/);
});
