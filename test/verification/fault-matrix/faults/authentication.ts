import type { Fault } from "../fault";
import type { InjectedFault } from "../support/findings";
import type { FaultSetup } from "../support/setup";

const root = { name: "root", password: "root-password" };
const asRoot = [`--user=${root.name}:${root.password}`];

/** From etcd's documentation: https://etcd.io/docs/v3.5/op-guide/authentication/rbac/ */
async function enabled(setup: FaultSetup, injected: Omit<InjectedFault, "undo">): Promise<InjectedFault> {
  const { cluster } = setup;
  await cluster.etcdctl(["user", "add", `${root.name}:${root.password}`]);
  await cluster.etcdctl(["user", "grant-role", root.name, "root"]);
  await cluster.etcdctl(["user", "add", "reader:reader-password"]);
  await cluster.etcdctl(["auth", "enable"]);
  return {
    ...injected,
    undo: async () => {
      await cluster.etcdctl(["auth", "disable", ...asRoot]);
      await cluster.etcdctl(["user", "delete", "reader"]);
      await cluster.etcdctl(["user", "delete", "root"]);
    },
  };
}

export const authenticationFaults: readonly Fault[] = [
  {
    // With a client certificate, its common name would be the user.
    title: "authentication is enabled, but no user is given",
    transport: "plain text",
    inject: (setup) =>
      enabled(setup, {
        expected: [{ check: "authentication", reason: /authentication is enabled, but no user was given/ }],
      }),
  },
  {
    title: "authentication is enabled, but the certificate's common name is not a user",
    transport: "mTLS",
    inject: (setup) =>
      enabled(setup, {
        expected: [{ check: "authentication", reason: /user/ }],
      }),
  },
  {
    title: "authentication is enabled, and the password is wrong",
    inject: (setup) =>
      enabled(setup, {
        options: { user: { name: "root", password: "wrong" } },
        expected: [{ check: "authentication", reason: /password/ }],
      }),
  },
  {
    title: "the user cannot write the keys of verify",
    inject: (setup) =>
      enabled(setup, {
        options: { user: { name: "reader", password: "reader-password" } },
        expected: [{ check: "authentication", reason: /\/cdktf-etcd\/verify\// }],
      }),
  },
];
