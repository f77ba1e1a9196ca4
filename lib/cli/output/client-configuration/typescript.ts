import { isIP } from "node:net";
import { addressOf } from "../../../client";
import type { ClientConfiguration } from "../../../connection/client-configuration";
import { PASSWORD_VARIABLE } from "../../../connection/etcdctl-environment";

export function typescript({ endpoints, tls, user }: ClientConfiguration): string {
  const hosts = endpoints.map((endpoint) => `    ${JSON.stringify(endpoint)},`).join("\n");
  const read = (name: string, file: string | undefined): string =>
    file === undefined ? "" : `    ${name}: readFileSync(${JSON.stringify(file)}),\n`;
  const hasIpEndpoint = endpoints.some((endpoint) => isIP(addressOf(endpoint).host) !== 0);
  const credentials =
    tls === undefined
      ? ""
      : `${hasIpEndpoint && tls.commonName !== undefined ? overriddenServerName(tls.commonName) : SERVER_NAME_HINT}  credentials: {
${read("rootCertificate", tls.caFile)}${read("certChain", tls.certFile)}${read("privateKey", tls.keyFile)}  },
`;
  const auth =
    user === undefined
      ? ""
      : `${tls !== undefined && hasIpEndpoint ? LOGIN_NEEDS_DNS_NAME : ""}  auth: { username: ${JSON.stringify(user)}, password: process.env["${PASSWORD_VARIABLE}"] ?? "" },
`;
  return `// npm install etcd3
${tls === undefined ? "" : 'import { readFileSync } from "node:fs";\n'}import { Etcd3 } from "etcd3";

export const etcd = new Etcd3({
  hosts: [
${hosts}
  ],
${credentials}${auth}  // etcd3 has no timeout by default. This must be a function, because a deadline is a point in time.
  defaultCallOptions: ({ isStream }) => (isStream ? {} : { deadline: Date.now() + 5000 }),
});`;
}

/** etcd3 uses the host of the endpoint as the server name. Node 26 rejects IP addresses there (DEP0123). */
const overriddenServerName = (name: string): string =>
  `  // Node 26 rejects IP addresses as the server name. All member certificates are valid for this name.
  grpcOptions: { "grpc.ssl_target_name_override": ${JSON.stringify(name)} },
`;

const SERVER_NAME_HINT = `  // Node 26 rejects IP addresses as the server name. If an endpoint is an IP address, set this to a DNS name in the members' certificates:
  // grpcOptions: { "grpc.ssl_target_name_override": NAME }
`;

/** etcd3 ignores grpcOptions when it logs in. */
const LOGIN_NEEDS_DNS_NAME = `  // On Node 26, etcd3 can only log in if the endpoints have DNS names.
`;
