/** The key `auth`, on the local target. */
import { describe } from "vitest";
import { localDriver } from "../../support/drivers/local";
import { AUTHENTICATION } from "./authentication";
import { rowsOn, testScenarios } from "./scenario";

describe("local target", () => {
  testScenarios(rowsOn("local", "integration", AUTHENTICATION), localDriver);
});
