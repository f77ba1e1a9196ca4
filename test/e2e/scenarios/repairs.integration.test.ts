/** Repairs after failures and interruptions, on the local target. The parts of the table run in parallel. */
import { describe } from "vitest";
import { localDriver } from "../../support/drivers/local";
import { rowsOn, testScenarios } from "./scenario";
import { REPAIRS } from "./table";

describe("local target", () => {
  testScenarios(rowsOn("local", "integration", REPAIRS), localDriver);
});
