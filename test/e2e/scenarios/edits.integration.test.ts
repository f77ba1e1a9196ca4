/** Edits of the definition, on the local target. The parts of the table run in parallel. */
import { describe } from "vitest";
import { localDriver } from "../../support/drivers/local";
import { rowsOn, testScenarios } from "./scenario";
import { EDITS } from "./table";

describe("local target", () => {
  testScenarios(rowsOn("local", "integration", EDITS), localDriver);
});
