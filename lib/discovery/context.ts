import type { ClusterClient } from "../client";
import type { Layout } from "./layouts";

/** The etcd client and settings that a `ServiceRegistry` shares with its `Registration` and `Discovery` objects. */
export interface RegistryContext {
  readonly client: ClusterClient;
  readonly layout: Layout;
  readonly callTimeoutMs: number;
  /** The `Registration` and `Discovery` objects that are still active. Closing the registry closes them. */
  readonly open: Set<{ close(): unknown }>;
}
