import { expect, test } from "vitest";
import { roundRobin, type Picker, type ServiceInstance } from "../../lib/discovery";

/** Each letter is the key of an instance. */
function picked(pick: Picker, letters: string, times: number): string {
  const instances = Array.from(letters, (key) => ({ key }) as ServiceInstance);
  return Array.from({ length: times }, () => pick(instances)?.key ?? "-").join("");
}

test("roundRobin: picks instances in turn, and does not skip or repeat one when the list changes", () => {
  const pick = roundRobin();
  expect(picked(pick, "abc", 5)).toBe("abcab");
  expect(picked(pick, "ac", 1)).toBe("c");
  expect(picked(pick, "abcd", 5)).toBe("dabcd");
  expect(picked(pick, "", 1)).toBe("-");
});
