import type { ClientConfiguration } from "../../../connection/client-configuration";
import { PASSWORD_VARIABLE } from "../../../connection/etcdctl-environment";

/**
 * Code for etcd's Go client. By default, it has no timeouts, and without pings it stays connected to a member that
 * hangs: https://github.com/etcd-io/etcd/blob/v3.5.16/client/v3/config.go. Members reject pings that are sent more
 * often than every 5 s (--grpc-keepalive-min-time).
 */
export function go(connection: ClientConfiguration): string {
  const { endpoints, tls, user } = connection;
  const imports = [
    ...(tls === undefined ? [] : ["crypto/tls", "crypto/x509", "errors"]),
    ...(tls === undefined && user === undefined ? [] : ["os"]),
    "time",
  ];
  return `// In a new folder: go mod init my-app
// go get go.etcd.io/etcd/client/v3

package main

import (
${imports.map((path) => `\t"${path}"`).join("\n")}

	clientv3 "go.etcd.io/etcd/client/v3"
)

// connect returns a client for all members, to be used as long as the program runs.
// Set a timeout for each call:
//
//	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
//	defer cancel()
//	reply, err := etcd.Get(ctx, "greeting")
func connect() (*clientv3.Client, error) {
${tls === undefined ? "" : trust(tls)}	return clientv3.New(clientv3.Config{
		Endpoints: []string{
${endpoints.map((endpoint) => `\t\t\t${quoted(endpoint)},`).join("\n")}
		},
${tls === undefined ? "" : SERVER_NAME}${fields(connection)}	})
}`;
}

const SERVER_NAME =
  "\t\t// The host of the endpoint must be in the member's certificate; otherwise, set ServerName in tls.Config.\n";

function trust({ caFile, certFile, keyFile }: NonNullable<ClientConfiguration["tls"]>): string {
  const certificate =
    certFile === undefined || keyFile === undefined
      ? ""
      : `	// Read for each connection, so that a renewed certificate is used without a restart.
	certificate := func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
		pair, err := tls.LoadX509KeyPair(
			${quoted(certFile)},
			${quoted(keyFile)},
		)
		return &pair, err
	}
`;
  return `	ca, err := os.ReadFile(${quoted(caFile)})
	if err != nil {
		return nil, err
	}
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM(ca) {
		return nil, errors.New("no certificate in " + ${quoted(caFile)})
	}
${certificate}`;
}

type Field = readonly [name: string, value: string];

/** gofmt aligns the values of adjacent lines. */
function fields({ tls, user }: ClientConfiguration): string {
  const rows: Field[] = [];
  const certificate = tls?.certFile === undefined ? "" : ", GetClientCertificate: certificate";
  if (tls !== undefined) rows.push(["TLS", `&tls.Config{RootCAs: roots${certificate}}`]);
  if (user !== undefined)
    rows.push(["Username", quoted(user)], ["Password", `os.Getenv("${PASSWORD_VARIABLE}")`]);
  rows.push(["DialTimeout", "5 * time.Second"]);
  const pings: Field[] = [
    ["DialKeepAliveTime", "6 * time.Second"],
    ["DialKeepAliveTimeout", "2 * time.Second"],
  ];
  return `${aligned(rows)}\t\t// If a member does not respond to pings, the client connects to another one.\n${aligned(pings)}`;
}

function aligned(rows: readonly Field[]): string {
  const width = Math.max(...rows.map(([name]) => name.length)) + 2;
  return rows.map(([name, value]) => `\t\t${`${name}:`.padEnd(width)}${value},\n`).join("");
}

/**
 * Go supports all escape sequences of JSON (https://go.dev/ref/spec#String_literals), but no byte order mark inside a
 * file.
 */
const quoted = (text: string): string => JSON.stringify(text).replaceAll("\ufeff", "\\ufeff");
