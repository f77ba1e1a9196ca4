import type { Fault } from "../fault";
import type { InjectedFault } from "../support/findings";
import type { FaultSetup } from "../support/setup";

/** Starts a cluster in which some members advertise other URLs. */
async function advertising(
  setup: FaultSetup,
  flags: (name: string, scheme: string) => readonly string[],
  names: readonly string[],
): Promise<InjectedFault> {
  const scheme = setup.isTls ? "https" : "http";
  const other = await setup.startCluster({ flagsOf: ({ name }) => flags(name, scheme) });
  const members = other.expectation.members.map((member) => ({ ...member, clientUrls: [member.endpoint] }));
  return {
    options: { expectation: { members }, tls: other.tls },
    expected: names.map((member) => ({ check: "membership", member, reason: /advertises the client URLs / })),
    undo: () => other.stop(),
  };
}

const otherScheme = (scheme: string): string => (scheme === "https" ? "http" : "https");

export const advertisedUrlFaults: readonly Fault[] = [
  {
    title: "a member advertises https:// without TLS, or http:// with TLS",
    inject: (setup) =>
      advertising(
        setup,
        (name, scheme) =>
          name === "etcd-2" ? [`--advertise-client-urls=${otherScheme(scheme)}://127.0.0.1:2379`] : [],
        ["etcd-2"],
      ),
  },
  {
    title: "two members advertise the same client URL",
    inject: (setup) =>
      advertising(
        setup,
        (name, scheme) => (name === "etcd-1" ? [] : [`--advertise-client-urls=${scheme}://127.0.0.1:2379`]),
        ["etcd-2", "etcd-3"],
      ),
  },
  {
    title: "members on other machines use plain text",
    transport: "plain text",
    inject: (setup) => {
      const { expectation } = setup;
      const port = (endpoint: string): string => new URL(endpoint).port;
      return Promise.resolve({
        options: {
          expectation: {
            ...expectation,
            members: expectation.members.map((member) => ({
              ...member,
              endpoint: `http://10.0.0.1:${port(member.endpoint)}`,
            })),
          },
          connectTo: (endpoint) => ({ host: "127.0.0.1", port: Number(port(endpoint)) }),
        },
        expected: expectation.members.map(({ name }) => ({
          check: "client-access",
          outcome: "warned",
          member: name,
          reason: /^plain text: /,
        })),
      });
    },
  },
];
