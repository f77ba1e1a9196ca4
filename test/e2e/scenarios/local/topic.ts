import { describe } from "vitest";
import { localDriver } from "../../../support/drivers/local";
import { rowsOn, testScenarios } from "../scenario";
import { TOPICS } from "../table";

/** Declares a test for each row of a topic that CI runs on the local target. */
export function testTopic(topic: keyof typeof TOPICS): void {
  describe("local target", () => {
    testScenarios(rowsOn("local", "integration", TOPICS[topic]), localDriver);
  });
}
