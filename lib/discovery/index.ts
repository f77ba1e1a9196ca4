/// <reference types="node" preserve="true" />
/** Entry point of the library with which applications register and discover services in etcd. Does not load CDKTF. */
export { ServiceRegistry, type RegistryOptions } from "./registry";
export type { RegisterOptions } from "./register-options";
export type { Registration, RegistrationEvents, RegistrationState } from "./registration";
export type { Discovery, DiscoveryEvents, Snapshot } from "./discovery";
export type { Change, InvalidEntry, Listing, ServiceQuery, ServiceInstance } from "./instances";
export type { ReadyOptions } from "./loop";
export { goNamingLayout, microLayout, type Layout } from "./layouts";
export { roundRobin, type Picker } from "./round-robin";
export { EndpointProblem } from "../client";
export type { Address, ProblemKind, TlsOptions, UserCredentials } from "../client";
export { CdktfEtcdError, ExternalError, UsageError } from "../common/errors";
