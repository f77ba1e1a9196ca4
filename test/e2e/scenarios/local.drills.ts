/** The rows that CI leaves out, on the local target. */
import { describe } from "vitest";
import { localDriver } from "../../support/drivers/local";
import { testScenarios } from "./scenario";
import { SCENARIOS } from "./table";

describe("local target", () => {
  testScenarios(
    "local",
    SCENARIOS.filter(({ isSlow }) => isSlow),
    localDriver,
  );
});
