/** The local rows that need other etcd versions or large data, or that repeat a fault at random moments. */
import { describe } from "vitest";
import { localDriver } from "../../support/drivers/local";
import { rowsOn, testScenarios } from "./scenario";
import { SCENARIOS } from "./table";

describe("local target", () => {
  testScenarios(rowsOn("local", "drills", SCENARIOS), localDriver);
});
