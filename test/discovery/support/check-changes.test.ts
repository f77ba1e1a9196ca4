import { describe, expect, test } from "vitest";
import { checkChanges, type TimedChange } from "./check-changes";
import type { KeyEvent } from "./recorder";

const history: readonly KeyEvent[] = [
  { revision: 2, type: "put", key: "a", at: 200 },
  { revision: 3, type: "put", key: "b", at: 300 },
  { revision: 4, type: "put", key: "a", at: 400 },
  { revision: 5, type: "delete", key: "b", at: 500 },
  { revision: 6, type: "put", key: "c", at: 600 },
  { revision: 7, type: "delete", key: "a", at: 700 },
];

function changes(text: string, isFromList = false): TimedChange[] {
  return text.split(", ").map((each) => {
    const [revision = "", type = "", key = ""] = each.split(" ");
    const at = Number(revision) * 100 + 7;
    return { kind: "change", type: type as "added", key, revision, modRevision: revision, isFromList, at };
  });
}

const problemsOf = (reported: readonly TimedChange[]): readonly string[] =>
  checkChanges(history, { firstRevision: 3, covers: () => true, changes: reported }).problems;

const all = "2 added a, 3 added b, 4 changed a, 5 removed b, 6 added c, 7 removed a";

describe("checkChanges", () => {
  test("accepts all changes in their order", () => {
    const watched = { firstRevision: 3, covers: () => true, changes: changes(all) };
    const { problems, lags } = checkChanges(history, watched);
    expect(problems).toEqual([]);
    expect(lags.map(({ lagMs }) => lagMs)).toEqual([7, 7, 7, 7]);
  });

  test.each([
    ["an event is lost", all.replace("5 removed b, ", ""), "reported 6 added c instead of 5 removed b"],
    ["the last event is lost", all.replace(", 7 removed a", ""), "not reported: 7 removed a"],
    [
      "an event is repeated",
      all.replace("6 added c", "6 added c, 6 added c"),
      "reported 6 added c instead of 7 removed a",
    ],
    [
      "two events are swapped",
      "2 added a, 3 added b, 5 removed b, 4 changed a",
      "reported 5 removed b instead of 4 changed a",
    ],
    [
      "the first list is incomplete",
      all.replace("2 added a, ", ""),
      "reported 3 added b instead of 2 added a",
    ],
    ["an event never happened", `${all}, 8 added d`, "reported 8 added d instead of nothing"],
  ])("reports that %s", (_what, reported, problem) => {
    expect(problemsOf(changes(reported))).toEqual([problem]);
  });

  test("accepts the changes of a list in any order", () => {
    const list = changes("6 removed b, 6 changed a, 6 added c", true);
    expect(problemsOf([...changes("2 added a, 3 added b"), ...list, ...changes("7 removed a")])).toEqual([]);
    expect(problemsOf([...changes("2 added a, 3 added b, 4 changed a"), ...list])).toEqual([
      "list at revision 6: unexpected changed a",
      "not reported: 7 removed a",
    ]);
    expect(
      problemsOf([...changes("2 added a, 3 added b"), ...list.slice(1), ...changes("7 removed a")]),
    ).toEqual(["list at revision 6: missing removed b"]);
  });

  test("only checks the selected keys", () => {
    const covers = (key: string): boolean => key === "b";
    const watched = { firstRevision: 3, covers, changes: changes("3 added b, 5 removed b") };
    expect(checkChanges(history, watched).problems).toEqual([]);
  });
});
