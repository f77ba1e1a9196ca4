import { expect, test } from "vitest";
import { parseEndpoints } from "../../../lib/client/endpoint";
import type { SshCluster } from "../../../lib/cluster/cluster";
import { defineCluster } from "../../../lib/cluster/define";
import type { ClusterDefinition } from "../../../lib/cluster/definition";
import { planPki } from "../../../lib/pki/plan";
import { renderSshFiles } from "../../../lib/rendering/member-files";

const definition: ClusterDefinition = {
  name: "demo",
  target: "ssh",
  members: [{ name: "a", address: "A.example.com", clientAddress: "FD00:0::0011" }],
  etcd: { clientPort: 12379, peerPort: 12380, metricsPort: 12381, dataDir: "/srv/etcd/" },
};

function filesOf(changed: ClusterDefinition): string {
  const cluster = defineCluster(changed) as SshCluster;
  const resolved = new Map([["a.example.com", ["192.0.2.11", "fd01::11"]]]);
  return renderSshFiles(cluster, cluster.members[0]!, { resolved })
    .map(({ content }) => content)
    .join("\n");
}

test("env file: advertises names, and listens on their addresses", () => {
  expect(filesOf(definition).match(/^ETCD_\w+_URLS=.*/gm)).toEqual([
    'ETCD_LISTEN_PEER_URLS="https://192.0.2.11:12380,https://[fd01::11]:12380"',
    'ETCD_LISTEN_CLIENT_URLS="https://[fd00::11]:12379,https://127.0.0.1:12379"',
    "ETCD_INITIAL_ADVERTISE_PEER_URLS=https://a.example.com:12380",
    'ETCD_ADVERTISE_CLIENT_URLS="https://[fd00::11]:12379"',
    'ETCD_LISTEN_METRICS_URLS="http://[fd00::11]:12381"',
  ]);
});

test("env file: only the client port listens on all interfaces", () => {
  const files = filesOf({ ...definition, etcd: { listenOnAllInterfaces: true, metricsPort: 2381 } });
  expect(files.match(/^.*0\.0\.0\.0.*/gm)).toEqual(["ETCD_LISTEN_CLIENT_URLS=https://0.0.0.0:2379"]);
});

test("files: all follow the data folder", () => {
  const files = filesOf(definition);
  expect(files).toContain("\nReadWritePaths=/srv/etcd\n");
  expect(files).not.toContain("/var/lib/etcd");
});

test("certificates: contain both addresses of a member", () => {
  const [server] = planPki(defineCluster(definition)).leaves;
  expect(server?.names).toEqual(expect.arrayContaining(["a.example.com", "fd00::11"]));
});

test("endpoints: two spellings of an IPv6 address are one member", () => {
  const endpoints = parseEndpoints({ endpoints: ["https://[FD00:0::0011]:2379", "https://[fd00::11]"] });
  expect(endpoints.map(({ url }) => url)).toEqual(["https://[fd00::11]:2379"]);
});
