/// <reference types="node" preserve="true" />
/**
 * Registers services in etcd and finds them there, for applications: nothing of cluster definitions, Terraform or
 * CDKTF is loaded.
 */
export { ServiceRegistry, type RegistryOptions } from "./registry";
export { Registration } from "./registration/registration";
export type {
  RegisterOptions,
  RegistrationEvents,
  RegistrationState,
  StateChange,
  Withdrawal,
} from "./registration/registration-options";
export { Discovery, type DiscoveryEvents, type ReadyOptions } from "./watching/discovery";
export type {
  Change,
  ChangeType,
  DiscoverOptions,
  InvalidEntry,
  Selection,
  Snapshot,
} from "./watching/changes";
export { goNamingLayout, microLayout, type Entry, type Layout } from "./layouts";
export {
  healthAware,
  leastRecentlyFailed,
  random,
  roundRobin,
  type HealthAwareOptions,
  type Picker,
  type RandomOptions,
} from "./pickers";
export type { Metadata, Schema, ServiceInstance } from "./service-instance";
export { defaultTiming, type Timing } from "./context";
export {
  EndpointProblem,
  type Address,
  type ProblemKind,
  type TlsOptions,
  type UserCredentials,
} from "../client";
export { CdktfEtcdError, ExternalError, UsageError } from "../common/errors";
