import { describe } from "vitest";
import { DEFAULT_RELEASE } from "../../../lib/cluster/etcd-release";
import { RELEASES } from "../../support/etcd";
import { isPageWritten } from "../../support/report-table";
import { describeMatrix } from "./matrix";

// README.md has one table for each minor version.
const releases = isPageWritten ? RELEASES : new Set([...RELEASES, DEFAULT_RELEASE]);
for (const release of releases) describe(`etcd ${release}`, () => describeMatrix(release));
