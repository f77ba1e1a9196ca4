import { expect, vi } from "vitest";
import { freePorts } from "../../../support/free-ports";
import { MEMBER_CHANGE } from "../../../support/timeouts";
import type { Fault } from "../fault";
import type { FaultSetup } from "../support/setup";

const scheme = ({ isTls }: FaultSetup): string => (isTls ? "https" : "http");

export const listedId = (list: string, name: string): string => {
  const id = new RegExp(`^([0-9a-f]+), .*, ${name}, `, "m").exec(list)?.[1];
  if (id === undefined) throw new Error(`no ${name} in\n${list}`);
  return id;
};

async function remove({ cluster }: FaultSetup, id: string): Promise<void> {
  await vi.waitFor(() => cluster.etcdctl(["member", "remove", id]), MEMBER_CHANGE);
}

export const membershipFaults: readonly Fault[] = [
  {
    title: "a member is a learner, but not declared as one",
    inject: async (setup) => {
      const { cluster, expectation } = setup;
      const learner = await cluster.addLearner("etcd-4");
      const id = listedId(await cluster.etcdctl(["member", "list"]), "etcd-4");
      const fourth = { name: "etcd-4", endpoint: learner.endpoint, peerUrls: [learner.peerUrl] };
      return {
        options: { expectation: { ...expectation, members: [...expectation.members, fourth] } },
        expected: [
          { check: "learners", member: "etcd-4", reason: /^etcd-4 is a learner: it does not vote$/ },
        ],
        undo: async () => {
          await remove(setup, id);
          await learner.kill();
        },
      };
    },
  },
  {
    title: "a member was removed, but not from the definition",
    inject: async (setup) => {
      const { cluster, expectation } = setup;
      const learner = await cluster.addLearner("etcd-5");
      await remove(setup, listedId(await cluster.etcdctl(["member", "list"]), "etcd-5"));
      // A removed member exits.
      await vi.waitFor(() => {
        if (learner.isRunning) throw new Error("etcd-5 is still running");
      }, MEMBER_CHANGE);
      const fourth = { name: "etcd-5", endpoint: learner.endpoint, peerUrls: [learner.peerUrl] };
      return {
        options: {
          expectation: { ...expectation, members: [...expectation.members, fourth], learners: ["etcd-5"] },
        },
        expected: [
          { check: "member-answers", member: "etcd-5", reason: /^connection refused$/, kind: "refused" },
          { check: "membership", member: "etcd-5", reason: /^etcd-5 is not in the member list$/ },
        ],
        undo: () => learner.kill(),
      };
    },
  },
  {
    title: "a member was added, but has never started",
    inject: async (setup) => {
      const { cluster, expectation } = setup;
      const [clientPort, peerPort] = await freePorts(2);
      const peerUrl = `${scheme(setup)}://127.0.0.1:${peerPort}`;
      const reply = await vi.waitFor(
        () => cluster.etcdctl(["member", "add", "etcd-4", "--learner", `--peer-urls=${peerUrl}`]),
        MEMBER_CHANGE,
      );
      const endpoint = `${scheme(setup)}://127.0.0.1:${clientPort}`;
      const fourth = { name: "etcd-4", endpoint, peerUrls: [peerUrl] };
      return {
        options: {
          expectation: { ...expectation, members: [...expectation.members, fourth], learners: ["etcd-4"] },
        },
        expected: [
          { check: "member-answers", member: "etcd-4", reason: /^connection refused$/, kind: "refused" },
          {
            check: "membership",
            member: "etcd-4",
            reason: /^etcd-4 is in the member list but has never started$/,
          },
        ],
        // The learner has no name yet, so it does not match the declaration.
        allowed: [{ check: "learners", reason: /^[0-9a-f]+ is a learner: it does not vote$/ }],
        undo: () => remove(setup, /Member\s+([0-9a-f]+) added/.exec(reply)?.[1] ?? ""),
      };
    },
  },
  {
    title: "an endpoint belongs to another cluster, with a member of the same name",
    inject: async (setup) => {
      const { expectation } = setup;
      const other = await setup.startCluster({
        size: 1,
        ...(setup.isTls ? { tls: { clientAuthority: setup.secrets.clientAuthority } } : {}),
      });
      const members = expectation.members.map((member) =>
        member.name === "etcd-1" ? { ...member, endpoint: other.endpoints[0]! } : member,
      );
      return {
        options: { expectation: { ...expectation, members } },
        expected: [
          {
            check: "same-cluster",
            reason: /^the endpoints belong to 2 different clusters \(.*etcd-1: [0-9a-f]+/,
          },
        ],
        allowed: [
          { check: "one-leader", reason: /^the members report 2 different leaders/ },
          { check: "raft-term", reason: /different terms/ },
        ],
        undo: async () => {
          const left = await other.etcdctl(["get", "", "--from-key", "--keys-only"]);
          await other.stop();
          expect(left).toBe("");
        },
      };
    },
  },
];
