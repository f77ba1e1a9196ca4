import type { ClusterDefinition } from "../../../lib/cluster/definition";
import type { ReleaseMirror } from "../../aws/support/release-mirror";

export const REGION = "eu-central-1";

/** Instance types with the architecture of this machine. */
const INSTANCE_TYPE = { amd64: "m7i.large", arm64: "m7g.large" } as const;

/** Small enough to be filled in a few seconds. */
export const QUOTA_MIB = 32;

export function labDefinition({ release, architecture, sha256, server }: ReleaseMirror): ClusterDefinition {
  return {
    name: "demo",
    etcd: {
      release,
      sha256: { [architecture]: sha256 },
      downloadBaseUrl: server.url,
      settings: { quotaBackendBytes: `${QUOTA_MIB}MiB` },
    },
    aws: {
      region: REGION,
      image: "debian-13",
      sessionManager: false,
      instanceType: INSTANCE_TYPE[architecture],
    },
  };
}
