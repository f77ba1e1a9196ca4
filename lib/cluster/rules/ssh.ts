import { CLIENT_PORT, DEFAULT_DATA_DIR, PEER_PORT } from "../cluster";
import { parseIpv4 } from "../ipv4";
import { issueAt, type Rule } from "./rule";

/** Options under `etcd` in a cluster definition that only SSH clusters may change, with their default values. */
const SSH_DEFAULTS = {
  clientPort: CLIENT_PORT,
  peerPort: PEER_PORT,
  listenOnAllInterfaces: false,
  dataDir: DEFAULT_DATA_DIR,
};

/** Validation rules for the parts of a definition that are specific to the target `ssh`. */
export const sshRules: readonly Rule[] = [
  function* awsOrSsh({ name, aws, ssh, target }, definedIn) {
    // EtcdCluster has its own error for `ssh`.
    if (definedIn === "yaml" && aws !== undefined && (target === "ssh" || ssh !== undefined)) {
      yield issueAt(
        "aws",
        `cannot be combined with ssh: the name ${name} and its certificates belong to one cluster`,
        "remove one of them, or move it to a definition with a different name",
      );
    }
  },
  function* sshMembersNeedAddresses({ members, target }) {
    if (target !== "ssh") return;
    if (!Array.isArray(members)) {
      yield issueAt(
        "members",
        "must be a list of machines for the target ssh",
        "list them like this: - { name: etcd01, address: 192.168.1.11 }",
      );
      return;
    }
    for (const [index, { address }] of members.entries()) {
      if (address === undefined) {
        yield issueAt(
          `members.${index}.address`,
          "is required for the target ssh",
          "add the IP address or DNS name at which the other members reach this machine",
        );
      }
    }
  },
  function* keysOnlyForSsh({ members, etcd, target }) {
    if (target === "ssh") return;
    const message = "is only supported for the target ssh";
    for (const [key, value] of Object.entries(SSH_DEFAULTS)) {
      if (etcd[key as keyof typeof SSH_DEFAULTS] === value) continue;
      const remedy = target === "local" && key.endsWith("Port") ? `set local.${key} instead` : "remove it";
      yield issueAt(`etcd.${key}`, message, remedy);
    }
    if (etcd.backup !== false && etcd.backup.copyCommand !== undefined) {
      yield issueAt("etcd.backup.copyCommand", message, "remove it");
    }
    for (const [index, { address, clientAddress }] of (Array.isArray(members) ? members : []).entries()) {
      if (clientAddress !== undefined) yield issueAt(`members.${index}.clientAddress`, message, "remove it");
      const parsed = address === undefined ? undefined : parseIpv4(address);
      if (parsed?.ok === false) {
        yield issueAt(
          `members.${index}.address`,
          parsed.message,
          "only the target ssh supports DNS names and IPv6",
        );
      }
    }
  },
  function* uniqueClientAddresses({ members }) {
    if (!Array.isArray(members)) return;
    for (const [index, { clientAddress }] of members.entries()) {
      const other = members.findIndex(
        (member, at) =>
          (at !== index && member.address === clientAddress) ||
          (at < index && member.clientAddress === clientAddress),
      );
      if (clientAddress !== undefined && other >= 0) {
        yield issueAt(
          `members.${index}.clientAddress`,
          `is already used by members[${other}], got "${clientAddress}"`,
          "use an address of this machine; for a shared one, set etcd.listenOnAllInterfaces and tls.extraNames",
        );
      }
    }
  },
  function* clientAndPeerPortDiffer({ etcd: { clientPort, peerPort } }) {
    if (clientPort === peerPort) {
      yield issueAt(
        peerPort === PEER_PORT ? "etcd.clientPort" : "etcd.peerPort",
        `the client port and the peer port are both ${peerPort}`,
        "use two different ports",
      );
    }
  },
  function* allInterfacesNeedTls({ etcd, tls }) {
    if (etcd.listenOnAllInterfaces && tls === false) {
      yield issueAt(
        "etcd.listenOnAllInterfaces",
        "requires TLS: everyone on any network of the machines could read and write all keys",
        "remove it, or remove tls: false",
      );
    }
  },
];
