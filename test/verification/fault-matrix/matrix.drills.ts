import { describe } from "vitest";
import { describeMatrix } from "./matrix";

for (const [index, title] of ["etcd 3.5", "etcd 3.6", "etcd 3.7"].entries())
  describe(title, () => describeMatrix(title, index));
