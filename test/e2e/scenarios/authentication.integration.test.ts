/** The key `auth`, on the local target. */
import { describe } from "vitest";
import { AUTHENTICATION } from "./authentication";
import { localDriver } from "../../support/drivers/local";
import { rowsOn, testScenarios } from "./scenario";

describe("local target", () => {
  testScenarios(rowsOn("local", "integration", AUTHENTICATION), localDriver);
});
