/** The users that get the role root: `root`, the operator and, on AWS and over SSH, the members. */
import { ROOT } from "../access/users";
import type { Administrators } from "../changes/member-users";
import { commonNameOf } from "../client";
import { commonNameOfMember, hasManagedPki, hasOwnCertificates, type Cluster } from "../cluster/cluster";
import { OPERATOR } from "../cluster/pki-layout";
import { TRAITS } from "../cluster/traits";
import { isPemFile, readPemFile } from "../x509/files";

type NamedMembers = readonly { readonly name: string }[];

/** Returns the names of the administrators, whether the definition enables authentication or not. */
export function administratorsOf(cluster: Cluster, members: NamedMembers = cluster.members): Administrators {
  const operator = operatorOf(cluster);
  const ofMembers = TRAITS[cluster.target].hasMemberUsers ? commonNamesOf(cluster, members) : [];
  return { operator, names: [...new Set([ROOT, operator ?? ROOT, ...ofMembers])] };
}

/**
 * Returns the users with which members log in, e.g. to take backups.
 *
 * @returns undefined if commands do not manage such users. The names in the user's own certificates are only checked
 * with `auth: true`.
 */
export function memberUsers(cluster: Cluster, members: NamedMembers = cluster.members): string[] | undefined {
  const areKnown = hasManagedPki(cluster) || cluster.auth === true;
  return TRAITS[cluster.target].hasMemberUsers && areKnown ? commonNamesOf(cluster, members) : undefined;
}

/** Returns the users of removed members that no administrator or client needs. */
export function formerMemberUsers(cluster: Cluster, previous: NamedMembers): string[] {
  const needed = [...administratorsOf(cluster).names, ...Object.keys(cluster.clients ?? {})];
  return commonNamesOf(cluster, previous).filter((name) => !needed.includes(name));
}

function commonNamesOf({ tls }: Cluster, members: NamedMembers): string[] {
  return [...new Set(members.map(({ name }) => commonNameOfMember(name, tls?.commonName)))];
}

function operatorOf(cluster: Cluster): string | undefined {
  if (cluster.tls === undefined || !hasOwnCertificates(cluster)) return OPERATOR;

  const file = readPemFile(cluster.tls.operator.certFile);
  return isPemFile(file) ? commonNameOf({ cert: file.content }) : undefined;
}
