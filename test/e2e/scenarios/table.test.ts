import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { TOPICS } from "./table";

test.each(Object.keys(TOPICS))("scenarios: the topic %s has a file that runs it in CI", (topic) => {
  const file = join(__dirname, "local", `${topic}.integration.test.ts`);
  expect(readFileSync(file, "utf8")).toContain(`testTopic("${topic}")`);
});
