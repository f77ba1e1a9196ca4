import type { ClusterClient } from "../client";
import type { Layout } from "./layouts";

/** The state, such as the etcd client, that a `ServiceRegistry` shares with its registrations and discoveries. */
export interface RegistryContext {
  readonly client: ClusterClient;
  readonly layout: Layout;
  readonly callTimeoutMs: number;
  /** The active service registrations and service watchers, which `ServiceRegistry.close()` must close. */
  readonly open: Set<{ close(): unknown }>;
}
