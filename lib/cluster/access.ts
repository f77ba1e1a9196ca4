/** What the keys `auth` and `clients` mean together with `tls`. */
import { hasOwnCertificates, type Cluster } from "./cluster";
import type { ParsedDefinition } from "./definition";

type AccessKeys = Pick<ParsedDefinition, "auth" | "clients" | "tls">;

export const definesOwnCertificates = ({ tls }: AccessKeys): boolean =>
  tls !== false && tls?.client !== undefined;

/** Fills in the default of `auth`. */
export function resolveAccess(definition: AccessKeys): Pick<Cluster, "auth" | "clients" | "isAccessUnset"> {
  const { auth, clients, tls } = definition;
  // Only the user knows the applications that have certificates from their CA.
  if (definesOwnCertificates(definition) && auth === undefined && clients === undefined) {
    return { auth: undefined, isAccessUnset: true };
  }

  const byDefault = tls === false ? undefined : true;
  return { auth: auth === "keep" ? undefined : (auth ?? byDefault), ...(clients && { clients }) };
}

/** Why a cluster is not created if `isAccessUnset` is set. */
export const UNSET_ACCESS = {
  message: "with your own certificates, a new cluster needs clients or auth in its definition",
  remedies: [
    "to give each application only its own keys, add: clients: { COMMON-NAME: { readWrite: [/PREFIX/] } }",
    "to let every certificate of your CA read and write all keys, add: auth: false",
  ],
} as const;

/**
 * Whether the members must run without etcd's HTTP gateway. It connects with the server certificate, so a client whose
 * certificate has no common name would get the permissions of the member's user.
 */
export const forbidsGateway = (cluster: Pick<Cluster, "auth" | "tls">): boolean =>
  cluster.auth === true && hasOwnCertificates(cluster);
