/** What keeps the acceptance run away from other clusters. */
import type { ClusterDefinition } from "../../../../lib/cluster/definition";

/** CDKTF's command line reads each of its options from a variable, including the app and the output folder. */
const SELECTING =
  /^(CDKTF_(?!DISABLE_PLUGIN_CACHE_ENV).*|ETCDCTL_.*|TF_(CLI_ARGS.*|WORKSPACE|DATA_DIR|VAR_.*))$/;

/** Removes the variables that could select a different cluster, state or account, and returns their names. */
export function dropVariables(env: NodeJS.ProcessEnv): string[] {
  // The AWS CLI checks the account. With these, the SDKs could choose different credentials from the CLI.
  const ambiguous = ["AWS_DEFAULT_PROFILE", ...(env["AWS_ACCESS_KEY_ID"] ? ["AWS_PROFILE"] : [])];
  const names = Object.keys(env).filter((name) => SELECTING.test(name) || ambiguous.includes(name));
  for (const name of names) Reflect.deleteProperty(env, name);
  return names;
}

/**
 * In a clone, `cluster.yaml` may define a running cluster. So only keys that cannot name its state, bucket, network,
 * DNS zone or certificates are taken from it.
 */
export function ownDefinition({ etcd, aws }: ClusterDefinition, name: string, permissionsBoundary?: string) {
  const { release, sha256, downloadBaseUrl, metricsPort, settings } = etcd ?? {};
  const { region, instanceType, amiId, alarms, dataVolume } = aws ?? {};
  return {
    name,
    target: "aws",
    members: 3,
    etcd: { release, sha256, downloadBaseUrl, metricsPort, settings },
    aws: {
      region,
      instanceType,
      amiId,
      alarms,
      permissionsBoundary,
      sessionManager: true,
      preventDestroy: false,
      dataVolume: { size: dataVolume?.size, finalSnapshot: false },
      // This limits the cost if the machine that runs the test dies.
      cloudInit: { runcmd: ["shutdown -h +180"] },
    },
  };
}
