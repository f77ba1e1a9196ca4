/** Edits of the definition, on the local target. Each part of the table has a file, so that they run in parallel. */
import { describe } from "vitest";
import { localDriver } from "./drivers/local";
import { testScenarios } from "./scenario";
import { EDITS } from "./table";

describe("local target", () => {
  testScenarios("local", EDITS, localDriver);
});
