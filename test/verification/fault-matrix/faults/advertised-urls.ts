import type { Fault } from "../fault";
import type { ExpectedFinding, InjectedFault } from "../findings";
import type { FaultSetup } from "../setup";

/** Starts a cluster in which some members advertise other URLs. */
async function advertising(
  setup: FaultSetup,
  flags: (name: string, scheme: string) => readonly string[],
  expected: readonly ExpectedFinding[],
): Promise<InjectedFault> {
  const scheme = setup.isTls ? "https" : "http";
  const other = await setup.startCluster({ flagsOf: ({ name }) => flags(name, scheme) });
  return {
    options: { expectation: other.expectation, tls: other.tls },
    expected,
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
        [{ check: "advertised-urls", member: "etcd-2", reason: /^etcd-2 responds at .* but advertises / }],
      ),
  },
  {
    title: "two members advertise the same client URL",
    inject: (setup) =>
      advertising(
        setup,
        (name, scheme) => (name === "etcd-1" ? [] : [`--advertise-client-urls=${scheme}://127.0.0.1:2379`]),
        [
          {
            check: "advertised-urls",
            member: null,
            reason: /^etcd-[23] and etcd-[23] have the same client URL https?:\/\/127\.0\.0\.1:2379$/,
          },
        ],
      ),
  },
  {
    // With TLS, the certificates would need these addresses.
    title: "members on other machines advertise loopback addresses",
    transport: "plain text",
    inject: (setup) => {
      const { expectation } = setup;
      const remote = ({ name }: { name: string }): string => `http://10.0.0.${name.slice(-1)}:2379`;
      const real = new Map(
        expectation.members.map((member) => [remote(member), Number(new URL(member.endpoint).port)]),
      );
      return Promise.resolve({
        options: {
          expectation: {
            ...expectation,
            members: expectation.members.map((member) => ({ ...member, endpoint: remote(member) })),
          },
          // Like a tunnel.
          connectTo: (endpoint) => ({ host: "127.0.0.1", port: real.get(endpoint) ?? 0 }),
        },
        expected: expectation.members.map(({ name }) => ({
          check: "advertised-urls",
          member: name,
          reason: /advertises the client URL http:\/\/127\.0\.0\.1:\d+, which is a loopback address/,
        })),
        allowed: [{ check: "client-access", outcome: "warned", reason: /^plain text: / }],
      });
    },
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
        allowed: [{ check: "advertised-urls", reason: /advertises the client URL http:\/\/127/ }],
        verdict: "unhealthy",
      });
    },
  },
];
