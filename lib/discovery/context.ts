import type { ClusterClient } from "../client";
import type { Layout } from "./layouts";

/** What the registrations and discoveries of a registry share. */
export interface RegistryContext {
  readonly client: ClusterClient;
  readonly layout: Layout;
  readonly callTimeoutMs: number;
  /** Each of them is in this set until it has ended. */
  readonly open: Set<{ close(): unknown }>;
}
