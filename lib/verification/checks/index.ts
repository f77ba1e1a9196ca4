import type { Check } from "../check";
import { clientAccess, peerAccess } from "./access";
import { authentication, authSetting } from "./authentication";
import { latestBackup } from "./backups";
import { peerCertificate, serverCertificate } from "./certificates";
import { clients } from "./clients";
import { databaseSize, fragmentation } from "./database";
import { diskLatency } from "./disk-latency";
import { fullAccess } from "./full-access";
import { gatewayAccess } from "./gateway";
import { oneLeader, raftTerm } from "./leader";
import { dataDisk, rebootReadiness } from "./machines";
import { learners, memberAnswers, noAlarms, sameCluster } from "./member-answers";
import { membership } from "./membership";
import { openWatches } from "./open-watches";
import { osImage } from "./os-image";
import { raftLag } from "./raft-lag";
import { knownReleases, release } from "./releases";
import { sameData } from "./same-data";
import { writeRead } from "./write-read";

/** The checks that `verify` offers, in the order in which they are reported. */
export const allChecks: readonly Check[] = [
  memberAnswers,
  authentication,
  authSetting,
  clients,
  fullAccess,
  openWatches,
  gatewayAccess,
  serverCertificate,
  clientAccess,
  peerCertificate,
  peerAccess,
  sameCluster,
  oneLeader,
  raftTerm,
  raftLag,
  sameData,
  noAlarms,
  databaseSize,
  fragmentation,
  learners,
  release,
  knownReleases,
  osImage,
  membership,
  diskLatency,
  writeRead,
  latestBackup,
  dataDisk,
  rebootReadiness,
];
