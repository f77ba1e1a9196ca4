import type { Scenario } from "../scenario";
import { now } from "../support/protocol";
import { root, prefix, type Testbed } from "../support/testbed";
import { waitForLeaseExpiry, Workload } from "../support/workload";

/** A user that can only access the keys of these tests. */
const application = { name: "application", password: "its own" };

/** Tokens expire between two renewals of a lease. They become invalid when roles change or a member restarts. */
export const authentication: Scenario = {
  title: "tokens expire or become invalid",
  run: async (testbed) => {
    await enable(testbed);
    try {
      const workload = await Workload.start(testbed, "authentication", application);
      await waitForLeaseExpiry(now());
      await testbed.etcdctl("role", "add", "another");
      const began = now();
      await workload.makeChanges();
      const writtenMs = now() - began;
      for (const [index, member] of testbed.members.entries()) {
        await member.restart();
        await workload.makeChanges(index);
        // The next member may become the leader: a watcher that is behind would have to wait for another election.
        await workload.catchUp();
      }
      const outcome = await workload.check();
      await workload.stop();
      return [{ what: "users' tokens expire or become invalid", ...outcome, writtenMs }];
    } finally {
      await testbed.repair();
      await testbed.etcdctl("auth", "disable");
    }
  },
};

async function enable(testbed: Testbed): Promise<void> {
  for (const { name, password } of [root, application])
    await testbed.etcdctl("user", "add", `${name}:${password}`);
  await testbed.etcdctl("role", "add", "applications");
  await testbed.etcdctl("role", "grant-permission", "applications", "readwrite", prefix, "--prefix");
  await testbed.etcdctl("user", "grant-role", application.name, "applications");
  await testbed.etcdctl("user", "grant-role", root.name, "root");
  await testbed.etcdctl("auth", "enable");
}
