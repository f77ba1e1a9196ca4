import type { ClusterDefinition } from "../../../lib/cluster/definition";
import type { Emulator } from "../aws/emulator";
import type { ReleaseMirror } from "../aws/release-mirror";

export const REGION = "eu-central-1";

const INSTANCE_TYPE = { amd64: "m7i.large", arm64: "m7g.large" } as const;

/** Small enough to be filled in a few seconds. */
export const QUOTA_MIB = 32;

export function labDefinition(
  { release, architecture, sha256, server }: ReleaseMirror,
  base?: ClusterDefinition,
): ClusterDefinition {
  return {
    name: "demo",
    target: "aws",
    ...base,
    etcd: {
      ...base?.etcd,
      release,
      sha256: { [architecture]: sha256 },
      downloadBaseUrl: server.url,
      settings: { ...base?.etcd?.settings, quotaBackendBytes: `${QUOTA_MIB}MiB` },
    },
    aws: {
      ...base?.aws,
      region: REGION,
      image: "debian-13",
      sessionManager: false,
      instanceType: INSTANCE_TYPE[architecture],
    },
  };
}

/** The definition refuses Session Manager with Debian, which lacks the agent, so this gives the image by its ID. */
export async function sessionManagerDefinition(
  mirror: ReleaseMirror,
  emulator: Emulator,
): Promise<ClusterDefinition> {
  const Name = `/aws/service/debian/release/13/latest/${mirror.architecture}`;
  const { Parameter } = await emulator.response("ssm", "get_parameter", { Name });
  const amiId = (Parameter as { Value: string }).Value;
  const instanceType = INSTANCE_TYPE[mirror.architecture];
  return { ...labDefinition(mirror), aws: { region: REGION, amiId, sessionManager: true, instanceType } };
}
