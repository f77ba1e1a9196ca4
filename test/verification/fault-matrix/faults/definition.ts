import type { ClusterExpectation } from "../../../../lib/verification";
import type { Fault } from "../fault";

/** A healthy cluster that differs from its definition. */
const definitionFault = (
  fault: Pick<Fault, "title"> & {
    readonly change: (defined: ClusterExpectation, scheme: string) => Partial<ClusterExpectation>;
    readonly expected: (defined: ClusterExpectation) => Awaited<ReturnType<Fault["inject"]>>["expected"];
  },
): Fault => ({
  title: fault.title,
  inject: ({ expectation, isTls }) =>
    Promise.resolve({
      options: { expectation: { ...expectation, ...fault.change(expectation, isTls ? "https" : "http") } },
      expected: fault.expected(expectation),
    }),
});

export const definitionFaults: readonly Fault[] = [
  definitionFault({
    title: "the definition has another peer URL for a member",
    change: ({ members }, scheme) => ({
      members: members.map((member) =>
        member.name === "etcd-2" ? { ...member, peerUrls: [`${scheme}://127.0.0.1:1`] } : member,
      ),
    }),
    expected: () => [
      {
        check: "membership",
        member: "etcd-2",
        reason: /^etcd-2 has the peer URLs .*, expected /,
      },
    ],
  }),
  definitionFault({
    title: "a member is missing in the definition",
    change: ({ members }) => ({ members: members.slice(0, 2) }),
    expected: () => [{ check: "membership", reason: /^etcd-3 \(.*is not in the definition$/ }],
  }),
  definitionFault({
    title: "the definition has a member that was never added",
    change: ({ members }, scheme) => ({
      members: [
        ...members,
        { name: "etcd-4", endpoint: `${scheme}://127.0.0.1:1`, peerUrls: [`${scheme}://127.0.0.1:2`] },
      ],
    }),
    expected: () => [
      { check: "member-answers", member: "etcd-4", reason: /^connection refused$/, kind: "refused" },
      { check: "membership", member: "etcd-4", reason: /^etcd-4 is not in the member list$/ },
    ],
  }),
  definitionFault({
    title: "two endpoints are swapped in the definition",
    change: ({ members: [first, second, ...others] }) => ({
      members: [
        { ...first!, endpoint: second!.endpoint },
        { ...second!, endpoint: first!.endpoint },
        ...others,
      ],
    }),
    expected: () => [
      { check: "membership", member: "etcd-1", reason: /is the endpoint of etcd-2, expected etcd-1$/ },
      { check: "membership", member: "etcd-2", reason: /is the endpoint of etcd-1, expected etcd-2$/ },
    ],
  }),
  definitionFault({
    title: "the definition has other client URLs for a member",
    change: ({ members }, scheme) => ({
      members: members.map((member) =>
        member.name === "etcd-2" ? { ...member, clientUrls: [`${scheme}://10.0.0.2:2379`] } : member,
      ),
    }),
    expected: () => [
      {
        check: "membership",
        member: "etcd-2",
        reason: /^etcd-2 advertises the client URLs .*, expected /,
      },
    ],
  }),
  definitionFault({
    title: "the definition pins another release",
    change: () => ({ release: "v3.0.0" }),
    expected: ({ members, release }) =>
      members.map(({ name }) => ({
        check: "release",
        member: name,
        reason: new RegExp(`^runs ${release}, expected 3\\.0\\.0$`),
      })),
  }),
  definitionFault({
    title: "a voting member is declared as a learner",
    change: () => ({ learners: ["etcd-3"] }),
    expected: () => [
      {
        check: "learners",
        member: "etcd-3",
        reason: /^etcd-3 is declared as a learner, but is a voting member$/,
      },
    ],
  }),
];
