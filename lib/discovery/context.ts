import type { ClusterClient } from "../client";
import type { Layout } from "./layouts";

/** The state, such as the etcd client, that a `ServiceRegistry` shares with its registrations and discoveries. */
export interface RegistryContext {
  readonly client: ClusterClient;
  readonly layout: Layout;
  readonly callTimeoutMs: number;
  /** The `Registration` and `Discovery` objects that are still active. Closing the registry closes them. */
  readonly open: Set<{ close(): unknown }>;
}
