import { vi } from "vitest";
import { freePorts } from "../../../support/free-ports";
import { MEMBER_CHANGE } from "../../../support/timeouts";
import type { Fault } from "../fault";
import { PeerProxies } from "../support/peer-proxy";
import { listedId } from "./membership";

/** Faults that `verify` must find without a definition. */
export const endpointsOnlyFaults: readonly Fault[] = [
  {
    title: "without a definition: only one of three members is checked",
    inject: ({ cluster }) =>
      Promise.resolve({
        options: { endpoints: cluster.endpoints.slice(0, 1) },
        expected: [
          {
            check: "membership",
            outcome: "warned",
            member: null,
            reason: /^etcd-\d and etcd-\d are in the member list, but were not checked$/,
          },
        ],
      }),
  },
  {
    title: "without a definition: a member is frozen",
    inject: async (setup) => {
      const [victim] = await setup.followers();
      victim.freeze();
      return {
        options: { endpoints: setup.cluster.endpoints },
        expected: [
          {
            check: "member-answers",
            member: victim.endpoint,
            reason: /^connects, but no response within 1.5 s$/,
            kind: "timed-out",
          },
        ],
        undo: () => Promise.resolve(),
      };
    },
  },
  {
    title: "without a definition: a member was added, but has never started",
    inject: async (setup) => {
      const { cluster, isTls } = setup;
      const [port] = await freePorts(1);
      const peerUrl = `${isTls ? "https" : "http"}://127.0.0.1:${port}`;
      const reply = await vi.waitFor(
        () => cluster.etcdctl(["member", "add", "etcd-4", `--peer-urls=${peerUrl}`]),
        MEMBER_CHANGE,
      );
      const id = /Member\s+([0-9a-f]+) added/.exec(reply)?.[1] ?? "";
      return {
        options: { endpoints: cluster.endpoints },
        expected: [
          {
            check: "membership",
            member: null,
            reason: new RegExp(`^a member that has never started is in the member list \\(${id}, ${peerUrl}`),
          },
        ],
        undo: async () => {
          await vi.waitFor(() => cluster.etcdctl(["member", "remove", id]), MEMBER_CHANGE);
        },
      };
    },
  },
  {
    title: "without a definition: a member has missed a change of the member list",
    transport: "plain text",
    inject: async (setup) => {
      const proxies = new PeerProxies();
      const cluster = await setup.startCluster({ advertisePeer: proxies.inFrontOf });
      const list = await cluster.etcdctl(["member", "list"]);
      const leader = cluster.member(await cluster.leader());
      const victim = cluster.members.find((member) => member !== leader)!;
      proxies.hold(listedId(list, victim.name));
      const alias = leader.peerUrl.replace("127.0.0.1", "localhost");
      const update = ["member", "update", listedId(list, leader.name)];
      const peerUrls = `--peer-urls=${leader.peerUrl},${alias}`;
      await cluster.etcdctl([...update, peerUrls, `--endpoints=${leader.endpoint}`]);
      return {
        options: { endpoints: cluster.endpoints },
        expected: [{ check: "membership", member: null, reason: /^the member lists differ \(.*localhost/ }],
        // The member also lacks everything else that was written since.
        allowed: [
          { check: "raft-lag", outcome: "warned", member: victim.endpoint, reason: /entries behind/ },
          { check: "write-read", member: victim.endpoint, reason: /no quorum/ },
        ],
        undo: async () => {
          proxies.release();
          await cluster.stop();
          await proxies.stop();
        },
      };
    },
  },
];
