import { mistakeAt, type Rule } from "./rule";

/** The machines of the target `ssh`. */
export const sshRules: readonly Rule[] = [
  {
    id: "target-ssh-needs-ssh",
    needs: ["ssh", "target"],
    *check(definition, target) {
      // Otherwise, every list of members for AWS would also be a cluster over SSH.
      if (target === "ssh" && definition.target !== "ssh" && definition.ssh === undefined)
        yield mistakeAt(
          "ssh",
          "is required for the target ssh",
          "add ssh: { user: NAME }, or set target: ssh",
        );
    },
  },
  {
    id: "ssh-members-need-addresses",
    needs: ["ssh"],
    *check({ members, ssh, target: own }, target) {
      if (target !== "ssh" || (own !== "ssh" && ssh === undefined)) return;
      if (!Array.isArray(members)) {
        yield mistakeAt(
          "members",
          "must be a list of machines for the target ssh",
          "list them like this: - { name: etcd01, address: 192.168.1.11 }",
        );
        return;
      }
      for (const [index, { address }] of members.entries())
        if (address === undefined)
          yield mistakeAt(
            `members.${index}.address`,
            "is required for the target ssh",
            "add the IPv4 address at which the other members reach this machine",
          );
    },
  },
];
