import { singleQuoted } from "../../../common/messages";
import type { ClientConfiguration } from "../../../connection/client-configuration";
import { etcdctlEnvironment } from "../../../connection/etcdctl-environment";

/** The formatters for `connect --output shell` and `json`. Each returns text without a trailing newline. */
export const clientFormats = { shell, json } as const;
export type ClientFormat = keyof typeof clientFormats;

/** Formats etcdctl's environment variables as shell commands, for `eval "$(cdktf-etcd connect)"`. */
function shell(configuration: ClientConfiguration): string {
  const lines = Object.entries(etcdctlEnvironment(configuration)).map(([name, value]) =>
    value === undefined ? `unset ${name}` : `export ${name}=${singleQuoted(value)}`,
  );
  // The shell reads the password, so that the output contains no secret.
  const { passwordFile } = configuration;
  if (passwordFile !== undefined) {
    lines.push(`export ETCDCTL_PASSWORD="$(head -n 1 ${singleQuoted(passwordFile)} | tr -d '\\r')"`);
  }
  return lines.join("\n");
}

/** Formats the configuration as JSON. `schemaVersion` increases when a field is removed or changes its meaning. */
function json({ clusterName, endpoints, tls, user, passwordFile }: ClientConfiguration): string {
  const files = tls && {
    caFile: tls.caFile,
    certFile: tls.certFile ?? null,
    keyFile: tls.keyFile ?? null,
  };
  const configuration = {
    schemaVersion: 1,
    clusterName: clusterName ?? null,
    endpoints,
    tls: files ?? null,
    user: user ?? null,
    passwordFile: passwordFile ?? null,
  };
  return JSON.stringify(configuration, null, 2);
}
