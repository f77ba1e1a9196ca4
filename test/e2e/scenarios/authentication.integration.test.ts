/** The key `auth`, on the local target. */
import { describe } from "vitest";
import { AUTHENTICATION } from "./authentication";
import { localDriver } from "../../support/drivers/local";
import { testScenarios } from "./scenario";

describe("local target", () => {
  testScenarios("local", AUTHENTICATION, localDriver);
});
