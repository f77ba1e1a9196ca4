import * as z from "zod";
import { COMMON_NAME } from "../common/client-name";
import { prefixProblem } from "../common/prefix";
import { REFERENCE, UNWRITABLE } from "./definition-cloud-init";
import { refuse, type Parsed } from "./units";
import { boolean, keys, textAcceptedBy, type Immutable } from "./value-types";

/* The keys under `clients`; see definition.ts. */

function parsePrefixText(prefix: string): Parsed<string> {
  if (REFERENCE.test(prefix)) {
    return refuse("must be known during synthesis", prefix, "write the prefix itself");
  }
  if (prefix === "") return refuse("must not be empty", prefix, 'for all keys, write "*"');
  // Terraform normalizes text, so a deploy would grant different keys from `up`.
  if (UNWRITABLE.test(prefix) || /[\n\t]/.test(prefix) || prefix !== prefix.normalize()) {
    return refuse("must not contain control characters or decomposed accents", prefix, "type it again");
  }

  if (/[/*][\s,]+\//.test(prefix)) {
    return refuse("must be a single prefix", prefix, "write a list, e.g. [/shop/, /cart/]");
  }

  const problem = prefixProblem(prefix);
  return problem === undefined ? { ok: true, value: prefix } : { ok: false, message: problem };
}

function parseCommonName(name: string): Parsed<string> {
  // Terraform normalizes text, so a deploy would create a different user from `up`.
  if (COMMON_NAME.test(name) && !REFERENCE.test(name) && name === name.normalize()) {
    return { ok: true, value: name };
  }
  return refuse(
    'must be a name of 1 to 255 visible characters, without "${", "%{" or spaces at the ends',
    name,
    "type the name itself",
  );
}

/** Schema of a certificate's common name, which etcd takes as the name of a user. */
export const commonName = textAcceptedBy(parseCommonName, "a common name");

const prefixes = z.array(textAcceptedBy(parsePrefixText, "a prefix like /shop/").meta({ pattern: "[/*]$" }));

const clientKeys = keys({
  /**
   * Prefixes of the keys that the client can read and write. Each ends in `/` or `*`, and `"*"` means all keys.
   * @default - none
   */
  readWrite: prefixes.optional(),
  /** Prefixes of the keys that the client can only read and watch. @default - none */
  read: prefixes.optional(),
  /** Whether the client gets etcd's role `root`, which Kubernetes needs, instead of prefixes. @default false */
  root: boolean().optional(),
  /**
   * Whether the client logs in with a password, as clients of etcd's HTTP gateway must. The password is created beside
   * its certificate, which then has no common name. It cannot be changed later, or used with your own certificates.
   * @default false
   */
  password: boolean().optional(),
});

/** Schema of the key `clients`. Its explicit type keeps the keys' doc comments in the `.d.ts` files. */
export const clientsSchema: z.ZodType<Clients, Clients> = z.record(commonName, clientKeys);

/** An entry of `clients`. */
export interface ClientDefinition extends Immutable<z.input<typeof clientKeys>> {}

/** The entries of `clients`, by the name of each client. */
export type Clients = Readonly<Record<string, ClientDefinition>>;
