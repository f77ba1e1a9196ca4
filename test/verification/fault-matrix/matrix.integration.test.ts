import { describeMatrix } from "./matrix";

describeMatrix("etcd 3.6", 1);
