/** The rows that CI runs on the local target. */
import { describe } from "vitest";
import { localDriver } from "../../support/drivers/local";
import { rowsOn, testScenarios } from "./scenario";
import { SCENARIOS } from "./table";

describe("local target", () => {
  testScenarios(rowsOn("local", "integration", SCENARIOS), localDriver);
});
