import { describe } from "vitest";
import { RELEASES } from "../../support/etcd";
import { describeMatrix } from "./matrix";

for (const release of RELEASES) describe(`etcd ${release}`, () => describeMatrix(release));
