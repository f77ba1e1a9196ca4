import type { ClusterClient } from "../client";
import type { Layout } from "./layouts";

/** What the registrations and discoveries of a registry share. */
export interface RegistryContext {
  readonly client: ClusterClient;
  readonly layout: Layout;
  readonly callTimeoutMs: number;
  /** The registrations and discoveries that have not ended yet. */
  readonly open: Set<{ close(): unknown }>;
}
