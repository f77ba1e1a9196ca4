import { expect, test } from "vitest";
import { parseBackupName } from "../../../lib/backups/backup";
import { copyProblems } from "../../../lib/targets/ssh/backup-copy";

const nameAt = (year: number, member = "a"): string => `${year}0101T000500Z_r1_k1_v3.6.17_${member}.db.gz`;
const LATEST = nameAt(2021);

/** A folder that the members `a` and `b` share. Only `a` has had its turn. */
const backups = [nameAt(2020), LATEST, nameAt(2099), `imported_${nameAt(2022)}`].map((id) => ({
  ...parseBackupName(id)!,
  id,
  sizeBytes: 1,
}));

test.each<[string | undefined, string, RegExp]>([
  [`${LATEST} 0`, "inactive inactive", /^$/],
  [`${LATEST} started`, "activating inactive", /^$/],
  [`${nameAt(2020)} 0`, "inactive activating", /^$/],
  [`${LATEST} 3`, "inactive inactive", /^failure: .* failed with exit code 3 on a$/],
  [`${LATEST} retried`, "activating activating", /^failure: .* has failed, and is running again on a$/],
  [`${LATEST} started`, "inactive inactive", /^failure: .* was killed, or timed out on a$/],
  [`${LATEST} retried`, "failed failed", /^failure: .* was killed, or timed out on a$/],
  [`${nameAt(2020)} 0`, "failed failed", /^failure: .* could not be started on a$/],
  [`${nameAt(2020)} 0`, "inactive inactive", /^failure: .* has not run for the latest backup of a$/],
  [undefined, "inactive inactive", /^failure: .* has not run for the latest backup of a$/],
  ["a secret", "inactive inactive", /^failure: .* has not run for the latest backup of a$/],
])("copyProblems: judges the state %j of a service that is %j", (copy, copyUnit, expected) => {
  const problems = copyProblems([
    { name: "a", backups, facts: { copy, copyUnit } },
    { name: "b", backups, facts: { copyUnit: "inactive inactive" } },
  ]);
  const lines = problems.map(({ isFailure, message }) => `${isFailure ? "failure" : "warning"}: ${message}`);
  expect(lines.join("\n")).toMatch(expected);
});

test("copyProblems: warns if no member has a backup to copy", () => {
  expect(copyProblems([{ name: "b", backups, facts: {} }])).toMatchObject([
    { message: expect.stringContaining("has not run yet") as string },
  ]);
});

test("copyProblems: only warns about a backup that has waited for less than two hours", () => {
  const recent = { ...backups[0]!, time: new Date(Date.now() - 3_600_000).toISOString() };
  expect(copyProblems([{ name: "a", backups: [recent], facts: {} }])).toMatchObject([{ isFailure: false }]);
});
