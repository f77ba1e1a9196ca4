import { freePorts } from "../../../support/free-ports";
import { blackHole, gateway, silentListener, type Listener } from "../../../support/network/listeners";
import { cutOffFromPeers } from "../../../support/network/packet-filter";
import { UNKNOWN_HOST } from "../../../support/network/unknown-host";
import type { RawMember } from "../../../support/raw-cluster";
import type { Fault } from "../fault";
import type { ExpectedFinding, InjectedFault } from "../support/findings";
import type { FaultSetup } from "../support/setup";
import { noQuorum } from "./processes";

/** Uses another endpoint for the third member. */
async function withOtherEndpoint(
  setup: FaultSetup,
  endpoint: string,
  expectedFinding: Pick<ExpectedFinding, "reason" | "kind">,
  undo?: () => Promise<void>,
): Promise<InjectedFault> {
  const members = setup.expectation.members.map((member) =>
    member.name === "etcd-3" ? { ...member, endpoint } : member,
  );
  return Promise.resolve({
    options: { expectation: { ...setup.expectation, members } },
    expected: [{ check: "member-answers", member: "etcd-3", ...expectedFinding }],
    undo,
  });
}

/** The endpoint of a listener with the scheme of the cluster. */
const inSchemeOf = ({ isTls }: FaultSetup, { endpoint }: Listener): string =>
  isTls ? endpoint.replace(/^http:/, "https:") : endpoint;

/** More findings for a partitioned member. */
const cutOff = ({ name }: RawMember): ExpectedFinding[] => [
  { check: "raft-term", reason: /different terms/ },
  { check: "raft-lag", outcome: "warned", member: name, reason: /entries behind/ },
];

export const networkFaults: readonly Fault[] = [
  {
    title: "the endpoint has a closed port",
    inject: async (setup) => {
      const [port] = await freePorts(1);
      const endpoint = inSchemeOf(setup, {
        endpoint: `http://127.0.0.1:${port}`,
        stop: () => Promise.resolve(),
      });
      return withOtherEndpoint(setup, endpoint, { reason: /^connection refused$/, kind: "refused" });
    },
  },
  {
    title: "the endpoint belongs to a web server",
    inject: async (setup) => {
      const server = await gateway();
      return withOtherEndpoint(setup, inSchemeOf(setup, server), { reason: /is not etcd/ }, () =>
        server.stop(),
      );
    },
  },
  {
    title: "the endpoint belongs to a program that never responds",
    inject: async (setup) => {
      const listener = await silentListener();
      return withOtherEndpoint(
        setup,
        inSchemeOf(setup, listener),
        {
          reason: /^connects, but no response within 1.5 s$/,
          kind: "timed-out",
        },
        () => listener.stop(),
      );
    },
  },
  {
    title: "packets to the endpoint are dropped",
    inject: async (setup) => {
      const hole = await blackHole();
      return withOtherEndpoint(
        setup,
        inSchemeOf(setup, hole),
        { reason: /^no connection within 1.5 s$/, kind: "unreachable" },
        () => hole.stop(),
      );
    },
  },
  {
    title: "the endpoint's host name does not resolve",
    inject: (setup) =>
      withOtherEndpoint(setup, `${setup.isTls ? "https" : "http"}://${UNKNOWN_HOST}:2379`, {
        reason: /^the host name does not resolve$/,
      }),
  },
  {
    title: "there is no route to the endpoint",
    inject: (setup) =>
      // A multicast address: Linux refuses a TCP connection to it with ENETUNREACH, and sends nothing.
      withOtherEndpoint(setup, `${setup.isTls ? "https" : "http"}://224.0.0.1:2379`, {
        reason: /^no route to the host$/,
      }),
  },
  {
    title: "the leader is cut off from its peers",
    inject: async (setup) => {
      const leader = await setup.leader();
      const followers = await setup.followers();
      const restore = await cutOffFromPeers(
        leader,
        setup.cluster.members.map(({ peerUrl }) => peerUrl),
      );
      // Wait for the followers first: an earlier message from a peer can make the old leader a follower for a moment.
      await setup.waitForLeader(followers);
      await setup.waitForNoLeader(leader);
      return {
        expected: noQuorum(leader),
        allowed: cutOff(leader),
        undo: restore,
      };
    },
  },
  {
    title: "a follower is cut off from its peers",
    inject: async (setup) => {
      const [victim] = await setup.followers();
      const restore = await cutOffFromPeers(
        victim,
        setup.cluster.members.map(({ peerUrl }) => peerUrl),
      );
      await setup.waitForNoLeader(victim);
      return {
        expected: noQuorum(victim),
        allowed: cutOff(victim),
        undo: restore,
      };
    },
  },
];
