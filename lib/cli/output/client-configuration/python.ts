import { addressOf } from "../../../client";
import type { ClientConfiguration } from "../../../connection/client-configuration";
import { PASSWORD_VARIABLE } from "../../../connection/etcdctl-environment";

/**
 * etcd has no official client for Python. PyPI's `etcd3` (last release 2020) cannot be imported together with protobuf
 * 4.21 and later (https://github.com/kragniz/python-etcd3/issues/2709). `etcd-sdk-python` is its maintained fork
 * (https://github.com/XuanYang-cn/pyetcd) and the most downloaded client with gRPC that can be installed today. Release
 * 0.0.7 does not install protobuf, which it needs. The gateway's clients (`etcd3gw`) cannot log in by certificate:
 * https://etcd.io/docs/v3.5/op-guide/authentication/rbac/#using-tls-common-name.
 *
 * The client accepts only one endpoint, so the generated code selects it.
 */
export function python({ endpoints, tls, user }: ClientConfiguration): string {
  const rows = endpoints.map((endpoint) => {
    const { host, port } = addressOf(endpoint);
    return `    (${quoted(host.includes(":") ? `[${host}]` : host)}, ${port}),`;
  });
  const files = Object.entries({ ca_cert: tls?.caFile, cert_cert: tls?.certFile, cert_key: tls?.keyFile });
  const options = files.flatMap(([name, file]) => (file === undefined ? [] : `${name}=${quoted(file)}`));
  if (user !== undefined)
    options.push(`user=${quoted(user)}`, `password=os.environ[${quoted(PASSWORD_VARIABLE)}]`);
  options.push("timeout=5");
  return `# pip install etcd-sdk-python protobuf
${user === undefined ? "" : "import os\n"}import random

import grpc
import pyetcd

ENDPOINTS = [
${rows.join("\n")}
]


def connect():
    """Return a client for a healthy member, with a timeout of 5 s per call.
    If a call raises pyetcd.Etcd3Exception, call this again to use another member."""
    problem = None
    for host, port in random.sample(ENDPOINTS, len(ENDPOINTS)):
        try:
            etcd = pyetcd.client(
                host=host,
                port=port,
${tls === undefined ? "" : SERVER_NAME}${options.map((option) => `                ${option},`).join("\n")}
            )
            # Succeeds only if the member has a quorum. The key does not have to exist.
            etcd.get("health")
            return etcd
        except pyetcd.Etcd3Exception as error:
            problem = error
        except grpc.RpcError as error:
            if error.code() == grpc.StatusCode.PERMISSION_DENIED:
                return etcd
            problem = error
    raise problem`;
}

const SERVER_NAME = `                # The host must be in the member's certificate; otherwise, set
                # grpc_options=[("grpc.ssl_target_name_override", NAME)]
`;

/**
 * Python supports all escape sequences of JSON:
 * https://docs.python.org/3/reference/lexical_analysis.html#escape-sequences
 */
const quoted = (text: string): string => JSON.stringify(text);
