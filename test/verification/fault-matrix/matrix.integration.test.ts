import { DEFAULT_RELEASE } from "../../../lib/cluster/etcd-release";
import { describeMatrix } from "./matrix";

describeMatrix(DEFAULT_RELEASE);
