import { expect, test } from "vitest";
import { placeholderMember, type ActualMember, type ClusterState } from "../../lib/changes/cluster-state";
import { noQuorum } from "../../lib/changes/steps";

const WITHOUT_IDS = ["a", "b", "c"].map((name) => placeholderMember(name, `https://${name}:2380`));
const WITH_IDS = WITHOUT_IDS.map((member, index) => ({ ...member, id: String(index) }));

/** Returns the advice for a cluster in which only the member "a" has data. */
function remedyFor(changes: Partial<ClusterState>, wasReady: boolean | undefined): string | undefined {
  const actual = WITHOUT_IDS.map(({ name }): ActualMember => {
    return { name, isRunning: false, data: name === "a" ? "kept" : "none", settings: {}, wasReady };
  });
  return noQuorum({ wanted: [], listed: [], learners: [], hasQuorum: false, actual, ...changes }).remedy;
}

test.each([
  ["no member list", []],
  ["a member list without IDs", WITHOUT_IDS],
])("noQuorum: offers no restore for a cluster that never ran, with %s", (_title, listed) => {
  expect(remedyFor({ listed }, false)).not.toContain("restore");
});

test.each([
  ["etcd has reported the members' IDs", WITH_IDS, false],
  ["a member was ready", WITHOUT_IDS, true],
  ["it is unknown whether a member was ready", WITHOUT_IDS, undefined],
])("noQuorum: offers a restore, and names the member with data, if %s", (_title, listed, wasReady) => {
  expect(remedyFor({ listed }, wasReady)).toMatch(/^a may still have data.*\n.*restore/m);
});

test("noQuorum: also names unreachable members", () => {
  const unreachable = [{ name: "c", cause: "No route to host", check: "ssh c" }];
  expect(remedyFor({ listed: WITH_IDS, unreachable }, true)).toContain("a and c may still have data");
});

test("noQuorum: first names listed members with a blocker, and only the repair that keeps their data", () => {
  const actual = ["a", "former"].map((name): ActualMember => {
    const blocker = { message: `${name}: no disk`, remedy: "mount it\nor move the data" };
    return { name, isRunning: false, data: "lost", settings: {}, blocker };
  });
  const remedy = remedyFor({ listed: WITH_IDS, actual }, true);
  expect(remedy).toMatch(/^a: no disk\n {2}mount it\nsee [^]*restore/);
  expect(remedy).not.toMatch(/former|\bmove/);
});
