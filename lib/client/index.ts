/** Clients for single members and for whole clusters. Only this folder loads etcd3. */
export { classify, timedOut } from "./classify";
export { untilAborted, withDeadline, withTimeout } from "./deadline";
export { addressOf, parseEndpoints, type Address, type Endpoint } from "./endpoint";
export { openSnapshot, requestStatus } from "./etcd3-fixes";
export { keyValueOf, prefixRange, type KeyRange, type KeyValue } from "./key-value";
export type { UserCredentials } from "./login";
export { MemberClient, readRevision, type CallOptions, type MemberRequest } from "./member-client";
export { ClusterClient, type ClusterClientOptions } from "./cluster-client";
export { EndpointProblem, isAboutUser, isOutOfReach, isTimeout, restate, settle } from "./problem";
export type { Answer, ProblemKind } from "./problem";
export { commonNameOf, secureContextOf, trustOf, type TlsOptions } from "./tls";
export { RawWatch, type WatchEvent, type WatchReply } from "./watch";
