/** Sections for the configuration files of applications. */
import { stringify } from "yaml";
import { joinOr, oneLine } from "../../../common/messages";
import type { ApplicationConfiguration } from "../../../operations/auth/application-access";

type Configuration = ApplicationConfiguration & { readonly password?: string | undefined };
/** Paths of the CA certificate, client certificate and key on the machine of an etcd client, e.g. kube-apiserver. */
type Paths = readonly [string, string, string];

export const applicationFormats = { kubeadm, "kube-apiserver": kubeApiserver, k3s, patroni };

/**
 * Where kubeadm's guide puts the TLS files for an external etcd:
 * https://kubernetes.io/docs/setup/production-environment/tools/kubeadm/high-availability/#external-etcd-nodes
 */
const KUBERNETES_PATHS: Paths = [
  "/etc/kubernetes/pki/etcd/ca.crt",
  "/etc/kubernetes/pki/apiserver-etcd-client.crt",
  "/etc/kubernetes/pki/apiserver-etcd-client.key",
];

const pathsIn = (folder: string): Paths => [
  `${folder}/ca.crt`,
  `${folder}/client.crt`,
  `${folder}/client.key`,
];

/**
 * Builds comment lines for a generated configuration file, which tell the user where to copy the TLS files.
 *
 * @returns `comments`, with lines like `# SOURCE -> DESTINATION`, and the destination paths `ca`, `cert` and `key`
 */
function copyInstructions({ tls }: Configuration, paths: Paths, machines: string) {
  const sources = [tls?.caFile, tls?.certFile, tls?.keyFile];
  const lines = sources.flatMap((source, index) =>
    source ? `#   ${oneLine(source)} -> ${paths[index]}` : [],
  );
  const [ca, cert, key] = paths.map((path, index) => sources[index] && path);
  const title = `# Copy these files to each ${machines}, and keep the key private:`;
  return { ca, cert, key, comments: lines.length === 0 ? [] : [title, ...lines] };
}

/** Formats a value as YAML 1.1, which kubeadm, k3s and Patroni read, so that strings such as `no` are quoted. */
const yaml = (value: object): string => stringify(value, { version: "1.1", lineWidth: 0 }).trimEnd();

function kubeadm(configuration: Configuration): string {
  const { ca, cert, key, comments } = copyInstructions(configuration, KUBERNETES_PATHS, "control plane node");
  const external = { endpoints: configuration.endpoints, caFile: ca, certFile: cert, keyFile: key };
  const section = { apiVersion: "kubeadm.k8s.io/v1beta4", kind: "ClusterConfiguration", etcd: { external } };
  return [...comments, "# For the file of `kubeadm init --config`:", yaml(section)].join("\n");
}

function kubeApiserver(configuration: Configuration): string {
  const { ca, cert, key, comments } = copyInstructions(configuration, KUBERNETES_PATHS, "control plane node");
  const values = { servers: configuration.endpoints.join(), cafile: ca, certfile: cert, keyfile: key };
  const flags = Object.entries(values).flatMap(([name, value]) => (value ? `--etcd-${name}=${value}` : []));
  return [...comments, "# Flags of kube-apiserver:", ...flags].join("\n");
}

/** Formats the datastore settings of k3s: https://docs.k3s.io/datastore */
function k3s(configuration: Configuration): string {
  const { ca, cert, key, comments } = copyInstructions(
    configuration,
    pathsIn("/etc/rancher/k3s/etcd"),
    "k3s server",
  );
  const section = {
    "datastore-endpoint": configuration.endpoints.join(),
    "datastore-cafile": ca,
    "datastore-certfile": cert,
    "datastore-keyfile": key,
  };
  return [...comments, "# For /etc/rancher/k3s/config.yaml:", yaml(section)].join("\n");
}

/**
 * Formats the `etcd3` section of patroni.yml: https://patroni.readthedocs.io/en/latest/yaml_configuration.html#etcdv3
 */
function patroni(configuration: Configuration): string {
  const { endpoints, tls, user: username, password, prefixes = [] } = configuration;
  const { ca, cert, key, comments } = copyInstructions(
    configuration,
    pathsIn("/etc/patroni/etcd"),
    "Patroni node",
  );
  const hosts = endpoints.map((endpoint) => endpoint.replace(/^https?:\/\//, ""));
  const etcd3 = { hosts, protocol: tls ? "https" : "http", cacert: ca, cert, key, username, password };

  const isLimited = prefixes.length > 0 && !prefixes.includes("");
  const scope = isLimited ? `, whose /NAMESPACE/SCOPE/ must start with ${oneLine(joinOr(prefixes))}` : ":";
  const lines = [...comments, `# For patroni.yml${scope}`, yaml({ etcd3 })];
  if (username !== undefined && password === undefined) {
    lines.push("  # password: add it here, or print it with --password-file FILE");
  }
  return lines.join("\n");
}
