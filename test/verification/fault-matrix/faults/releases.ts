import { expect } from "vitest";
import { RELEASE_LINES } from "../../../../lib/cluster/etcd-release";
import { etcdBinaries } from "../../../support/etcd";
import type { Fault } from "../fault";

/** The third member runs a newer release, and no release is pinned. */
export const releaseFaults: readonly Fault[] = [
  {
    title: "an upgrade was not finished",
    lines: RELEASE_LINES.slice(0, -1),
    inject: async (setup) => {
      const all = await etcdBinaries();
      const next = all[all.findIndex(({ release }) => release === setup.binaries.release) + 1];
      if (next === undefined) throw new Error("no newer release");
      const mixed = await setup.startCluster({
        binaryOf: (name) => (name === "etcd-3" ? next.etcd : setup.binaries.etcd),
      });
      return {
        options: { expectation: { members: mixed.expectation.members }, tls: mixed.tls },
        expected: [
          {
            check: "known-releases",
            outcome: "warned",
            member: null,
            reason: /^the members run different releases \(etcd-1 and etcd-2: .*; etcd-3: /,
          },
        ],
        // Hashes of different releases are not comparable.
        allowed: [{ check: "same-data", outcome: "warned", reason: /hash/ }],
        undo: async () => {
          const ended = mixed.members.filter((member) => !member.isRunning);
          await mixed.stop();
          // etcd 3.4 panics if the Raft log contains an entry of 3.5, such as a request for the status of
          // authentication.
          expect(ended.map(({ name }) => name)).toEqual([]);
        },
      };
    },
  },
];
