import type { Fault } from "../fault";
import { advertisedUrlFaults } from "./advertised-urls";
import { alarmFaults } from "./alarms";
import { authenticationFaults } from "./authentication";
import { certificateFaults } from "./certificates";
import { dataFaults } from "./data";
import { definitionFaults } from "./definition";
import { endpointsOnlyFaults } from "./endpoints-only";
import { membershipFaults } from "./membership";
import { networkFaults } from "./network";
import { processFaults } from "./processes";
import { releaseFaults } from "./releases";

/** All faults by family. */
export const families: Readonly<Record<string, readonly Fault[]>> = {
  definition: definitionFaults,
  processes: processFaults,
  network: networkFaults,
  certificates: certificateFaults,
  membership: membershipFaults,
  "endpoints only": endpointsOnlyFaults,
  "advertised URLs": advertisedUrlFaults,
  releases: releaseFaults,
  data: dataFaults,
  alarms: alarmFaults,
  authentication: authenticationFaults,
};
