import type { ClusterOutputs } from "../cluster/outputs";
import type { ClientCertificateOptions, GivenUser } from "../project/credentials";
import type { TlsOptions } from "../verification";
import type { ClusterEndpoints } from "../verification/options";
import type { DeployedOptions } from "./deployed";

/** CLI options that say which etcd endpoints to connect to, and with which credentials. */
export interface EndpointOptions extends DeployedOptions, ClientCertificateOptions {
  readonly endpoints?: string | undefined;
  /** Kind of tunnel to connect through: `ssm` (AWS Session Manager) or `ssh`. */
  readonly via?: string | undefined;
  /** The etcd user, as `name` or `name:password`. */
  readonly user?: string | undefined;
  /** Whether the command that a check ends applies `clients` and `auth`. @default false */
  readonly appliesAccess?: boolean | undefined;
}

export interface ResolvedEndpoints {
  readonly cluster: ClusterEndpoints;
  readonly tls: TlsOptions | undefined;
  readonly user: GivenUser | undefined;
  /** Whether the members are in a private network on AWS, which may not be reachable from this machine. */
  readonly privateNetwork: boolean;
  /** Terraform outputs of the deployed cluster. Undefined if `--endpoints` or ETCDCTL_ENDPOINTS is used. */
  readonly outputs?: ClusterOutputs;
}
