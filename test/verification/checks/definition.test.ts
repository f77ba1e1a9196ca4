/** Checks that compare the cluster with the definition and the advertised URLs. */
import { expect, test } from "vitest";
import type { ClusterExpectation, DefinedCluster } from "../../../lib/verification/options";
import { checkUrls } from "../../../lib/verification/checks/advertised-urls";
import { compareWithDefinition } from "../../../lib/verification/checks/definition";
import { factsOf, describeFindings, threeMembers, type TestMember } from "../support/facts";

const members = threeMembers.map(({ clientUrls: _, ...member }) => member);
const [first, ...others] = members as [DefinedCluster["members"][number], ...DefinedCluster["members"]];
const deployed: ClusterExpectation = { members, release: "3.5.16", learners: ["etcd-2"] };

test.each<[string, Partial<DefinedCluster>, string | undefined]>([
  ["no change", { members: [...members].reverse() }, undefined],
  [
    "an added member",
    { members: [...members, { ...first, name: "d", endpoint: "http://d:1" }] },
    "d was added",
  ],
  ["a removed member", { members: others }, "etcd-1 was removed"],
  ["a removed learner", { members: [first, members[2]!], learners: [] }, "etcd-2 was removed"],
  ["a renamed member", { members: [{ ...first, name: "z" }, ...others] }, "etcd-1 was renamed to z"],
  [
    "changed addresses",
    {
      members: [
        { ...first, endpoint: "https://10.0.0.9:2379", peerUrls: ["https://10.0.0.9:2380"] },
        ...others,
      ],
    },
    "etcd-1's endpoint changed from https://10.0.0.1:2379 to https://10.0.0.9:2379; etcd-1's peer URLs changed from https://10.0.0.1:2380 to https://10.0.0.9:2380",
  ],
  ["another release", { release: "3.5.30" }, "etcd.release changed from 3.5.16 to 3.5.30"],
  ["an unpinned release", { release: undefined }, "etcd.release changed from 3.5.16 to unset"],
  ["a declared learner", { learners: ["etcd-2", "etcd-3"] }, "etcd-3 is declared as a learner"],
  ["a learner that is no longer declared", { learners: [] }, "etcd-2 is no longer declared as a learner"],
])("definition: %s", (_what, now, change) => {
  const findings = compareWithDefinition(deployed, { source: "cluster.yaml", ...deployed, ...now });
  expect(describeFindings(findings)).toEqual([
    change === undefined ? "passed: none" : `warned: cluster.yaml has changed since the deploy: ${change}`,
  ]);
});

const startedWith = (...settings: (Record<string, string> | undefined)[]): DefinedCluster["members"] =>
  members.map((member, index) => ({ ...member, settings: settings[index % settings.length] }));
const other = "warned: the members were started with other settings: ";

test.each<[string, DefinedCluster["members"], DefinedCluster["members"], string]>([
  ["no change", startedWith({ a: "1" }), startedWith({ a: "1" }), "passed: none"],
  [
    "changed, new and removed settings",
    startedWith({ a: "1", b: "1" }),
    startedWith({ a: "2", c: "1" }),
    `${other}a changed from 1 to 2; b changed from 1 to unset; c changed from unset to 1`,
  ],
  [
    "a member that was replaced after the change",
    startedWith({ a: "1" }, { a: "2" }, { a: "1" }),
    startedWith({ a: "2" }),
    `${other}a changed from 1 to 2 (etcd-1 and etcd-3)`,
  ],
  [
    "values that are different for each member",
    startedWith({}),
    startedWith({ port: "1" }, { port: "2" }, { port: "3" }),
    `${other}port changed`,
  ],
  [
    "members whose settings were not recorded",
    startedWith({ a: "1" }, undefined, undefined),
    startedWith({ a: "1" }),
    "warned: the settings of etcd-2 and etcd-3 were not recorded, so changes to them are unknown",
  ],
])("definition: compares settings: %s", (_what, running, defined, finding) => {
  const findings = compareWithDefinition({ members: running }, { source: "cluster.yaml", members: defined });
  expect(describeFindings(findings)).toEqual([finding]);
});

/** The three members, with the second one changed. */
const withSecond = (change: Partial<TestMember>): TestMember[] =>
  threeMembers.map((member, index) => (index === 1 ? { ...member, ...change } : member));
const advertising = (...clientUrls: string[]): TestMember[] => withSecond({ clientUrls });
const local = threeMembers.map((member, index) => ({
  ...member,
  endpoint: `http://127.0.0.1:${index + 1}`,
  peerUrls: [`http://127.0.0.1:1${index + 1}`],
  clientUrls: [`http://127.0.0.1:${index + 1}`],
}));
const isLoopback = "which is a loopback address";
const otherScheme = "etcd-2 responds at https://10.0.0.2:2379 but advertises http://10.0.0.2:2379";

test.each<[string, readonly TestMember[], string]>([
  ["its own address", threeMembers, "passed: no problems found"],
  ...["127.5.0.1", "[::1]", "[::ffff:127.0.0.1]", "localhost", "LOCALHOST."].map(
    (host): [string, TestMember[], string] => [
      host,
      advertising(`https://${host}:2379`),
      `failed etcd-2: etcd-2 advertises the client URL https://${host}:2379, ${isLoopback}`,
    ],
  ),
  [
    "loopback and another address",
    advertising("https://127.0.0.1:2379", "https://10.0.0.2:2379"),
    `warned etcd-2: etcd-2 advertises the client URL https://127.0.0.1:2379, ${isLoopback}`,
  ],
  ["loopback, all on one machine", local, "passed: all on this machine"],
  [
    "0.0.0.0",
    advertising("https://0.0.0.0:2379"),
    "failed etcd-2: etcd-2 advertises the client URL https://0.0.0.0:2379, which clients cannot connect to",
  ],
  ["a name like localhost", advertising("https://localhost.example.org:2379"), "passed: no problems found"],
  ["no client URL", advertising(), "failed etcd-2: etcd-2 advertises no client URL"],
  [
    "no client URL before its first start",
    withSecond({ name: "", clientUrls: [] }),
    "passed: no problems found",
  ],
  ["plain text, but responds over TLS", advertising("http://10.0.0.2:2379"), `warned etcd-2: ${otherScheme}`],
  [
    "plain text and TLS",
    advertising("http://10.0.0.2:2378", "https://10.0.0.2:2379"),
    "passed: no problems found",
  ],
  [
    "a Unix socket and TLS",
    advertising("unix://localhost:1", "https://10.0.0.2:2379"),
    "passed: no problems found",
  ],
  [
    "the URL of another member",
    advertising("https://10.0.0.1:2379"),
    "failed: etcd-1 and etcd-2 have the same client URL https://10.0.0.1:2379",
  ],
  [
    "loopback to peers on other machines",
    withSecond({ peerUrls: ["https://127.0.0.1:2380"] }),
    `failed etcd-2: etcd-2 has the peer URL https://127.0.0.1:2380, ${isLoopback}, while other members are on other machines`,
  ],
  [
    "plain text to peers that use TLS",
    withSecond({ peerUrls: ["http://10.0.0.2:2380"] }),
    "warned: the peer URLs of etcd-2 do not use TLS, but those of other members do",
  ],
  [
    "loopback, and was not checked",
    withSecond({ clientUrls: ["https://127.0.0.1:2379"], isChecked: false }),
    `failed: etcd-2 advertises the client URL https://127.0.0.1:2379, ${isLoopback}`,
  ],
])("advertised-urls: a member advertises %s", (_what, listed, finding) => {
  expect(describeFindings(checkUrls(factsOf(listed), []))).toEqual([finding]);
});

test("advertised-urls: reports URLs that differ from the definition", () => {
  expect(describeFindings(checkUrls(factsOf(advertising("http://10.0.0.2:2379")), members))).toEqual([
    `failed etcd-2: ${otherScheme}`,
  ]);
  expect(describeFindings(checkUrls(factsOf(advertising("https://10.9.9.9:2379")), threeMembers))).toEqual([
    "failed etcd-2: etcd-2 advertises the client URLs https://10.9.9.9:2379, expected https://10.0.0.2:2379",
  ]);
});
