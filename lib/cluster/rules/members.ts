import type { ParsedDefinition } from "../definition";
import { contains, formatIpv4, isReservedByAws, parseIpv4, validRange } from "../ipv4";
import { localPorts, namedMembers, placedMembers } from "../members";
import { issueAt, repeated, type Rule } from "./rule";

const LAST_PORT = 65_535;

/** Validation rules for the members' names, addresses and ports. */
export const memberRules: readonly Rule[] = [
  function* uniqueMemberNames(definition) {
    for (const { index, item, first } of repeated(namesOf(definition))) {
      yield issueAt(
        `members.${index}.name`,
        `is already used by members[${first}], got "${item}"`,
        "use a unique name for each member",
      );
    }
  },
  function* learnersAreNotMembers(definition) {
    const names = namesOf(definition);
    for (const [index, learner] of definition.learners.entries()) {
      if (names.includes(learner)) {
        yield issueAt(
          `learners.${index}`,
          `must not be a voting member, got "${learner}"`,
          "use a name that is not in members",
        );
      }
    }
  },
  function* addressAvailableInSubnet(definition) {
    for (const { address, text, subnet, range, place } of givenAddresses(definition)) {
      if (!contains(range, address)) {
        yield issueAt(
          place,
          `must be in one of the subnets, got "${text}"`,
          `use an address in ${subnet}, or remove it`,
        );
      } else if (isReservedByAws(range, address)) {
        yield issueAt(
          place,
          `must not be an address that AWS reserves in ${subnet}, got "${text}"`,
          `use an address from ${formatIpv4(range.first + 4)} to ${formatIpv4(range.last - 1)}`,
        );
      }
    }
  },
  function* uniqueAddresses(definition) {
    const members = namedMembers(definition);
    const given = members.map(({ address }) => address);
    const addresses =
      definition.aws === undefined
        ? given
        : placedMembers(definition, definition.aws).map(({ resolvedAddress }) => resolvedAddress);

    for (const { index, item, first } of repeated(addresses)) {
      if (item === undefined) continue;
      // If the other address is a default, report the one in the definition.
      const [at, other] = given[index] === undefined ? [first, index] : [index, first];
      const otherName = members[other]?.name;
      const place = `members.${at}.address`;
      if (given[other] === undefined) {
        const message = `${item} is the default address of members[${other}] (${otherName})`;
        yield issueAt(place, message, `use another address, or also set one for ${otherName}`);
      } else {
        const message = `is already used by members[${other}], got "${item}"`;
        yield issueAt(place, message, "use a unique address, or remove it");
      }
    }
  },
  function* localAddressIsLoopback({ local }) {
    const address = parseIpv4(local.address);
    if (!address.ok || contains(validRange("127.0.0.0/8"), address.value)) return;
    yield issueAt(
      "local.address",
      `must be a loopback address (127.0.0.0/8), got "${local.address}"`,
      "local members only accept connections from this machine",
    );
  },
  function* localPortRange(definition) {
    if (definition.target !== "local") return;
    const uses = namesOf(definition).flatMap((name, index) => {
      const { clientPort, peerPort, metricsPort } = localPorts(definition, index);
      const ports = [
        { place: "local.clientPort", user: `${name}'s client port`, port: clientPort },
        { place: "local.peerPort", user: `${name}'s peer port`, port: peerPort },
      ];
      if (metricsPort === undefined) return ports;
      return [...ports, { place: "etcd.metricsPort", user: `${name}'s metrics port`, port: metricsPort }];
    });

    // One conflict usually causes many, so only the first one is reported.
    const tooHigh = uses.find(({ port }) => port > LAST_PORT);
    if (tooHigh !== undefined) {
      yield issueAt(
        tooHigh.place,
        `is too high: ${tooHigh.user} would be ${tooHigh.port}, and the highest port is ${LAST_PORT}`,
        "use a lower port, or a smaller local.portStep",
      );
    }

    const [taken] = repeated(uses.map(({ port }) => port));
    if (taken !== undefined) {
      yield issueAt(
        uses[taken.index]?.place === "etcd.metricsPort" ? "etcd.metricsPort" : "local",
        `${uses[taken.first]?.user} and ${uses[taken.index]?.user} are both ${taken.item}`,
        "change clientPort, peerPort, portStep or etcd.metricsPort",
      );
    }
  },
];

function namesOf(definition: ParsedDefinition): string[] {
  return namedMembers(definition).map(({ name }) => name);
}

/** Returns the IP addresses that the cluster definition sets explicitly for AWS members, each with its subnet. */
function givenAddresses(definition: ParsedDefinition) {
  if (definition.aws === undefined) return [];
  return placedMembers(definition, definition.aws).flatMap(({ address: text, subnet, range }, index) => {
    // Default addresses need no validation: even the smallest subnet has room for seven members.
    const address = text === undefined ? undefined : parseIpv4(text);
    return text === undefined || address?.ok !== true
      ? []
      : [{ address: address.value, text, subnet: subnet.cidr, range, place: `members.${index}.address` }];
  });
}
