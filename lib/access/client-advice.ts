/** Advice on how to change a client's access in a definition that has `clients`. */
import { prefixRange } from "../client";
import { quotedCommand } from "../common/advice";
import { CLIENT_NAME } from "../common/client-name";
import { declarationOf } from "./client-words";
import type { WantedClient } from "./clients";
import { beyond, overlap, type Permission } from "./permissions";
import { ROOT } from "./users";

/** The access that a client should get. */
export interface AddedAccess {
  readonly name: string;
  /** @default - read and write access to a placeholder */
  readonly access?: typeof ROOT | readonly Permission[];
  /** Whether the client has to log in with a password. @default false */
  readonly needsPassword?: boolean;
  /** Whether a key with this name exists. It may be that of a removed client. @default false */
  readonly hasKey?: boolean;
}

export const readWrite = (prefix: string): Permission[] => [
  { ...prefixRange(prefix), canRead: true, canWrite: true },
];

/** Returns the advice to write the entry that adds this access to what the client already has. */
export function entryAdvice(declared: readonly WantedClient[], added: AddedAccess): string {
  const { name, access = readWrite("/PREFIX/"), needsPassword = false, hasKey = false } = added;
  const present = declared.find((client) => client.name === name);
  const hasPassword = present === undefined ? needsPassword : present.passwordFile !== undefined;
  if (!CLIENT_NAME.test(name) || (needsPassword && !hasPassword)) return newNameAdvice(added);

  const held = present?.permissions ?? [];
  const isCovered = access === ROOT ? present?.isRoot : beyond(access, held).length === 0;
  if (isCovered === true) return `clients already gives ${name} this access; run ${quotedCommand("up")}`;

  // An entry cannot give write access without read access.
  const merged = access === ROOT ? ROOT : [...held, ...access.map((one) => ({ ...one, canRead: true }))];
  const leak = hasKey && present === undefined ? `; if a key of ${name} has leaked, use a new name` : "";
  return `${writeEntry(name, merged, hasPassword)}${leak}`;
}

/** Returns the advice for a client whose name cannot be used, for example because it logs in differently. */
export const newNameAdvice = (added: AddedAccess): string =>
  `use a new name: ${entryAdvice([], { ...added, name: "NEW-NAME", hasKey: false })}`;

/** Returns the advice to edit a client's entry, so that it loses the `revoked` access. */
export function revocationAdvice(client: WantedClient, revoked: readonly Permission[]): string {
  const { name, permissions, passwordFile } = client;
  const isAffected = (held: Permission): boolean => revoked.some((other) => overlap(held, other));
  const up = quotedCommand("up");
  if (!permissions.some(isAffected)) return `clients does not give ${name} this access; run ${up}`;

  const kept = beyond(permissions, revoked).filter(({ canRead }) => canRead);
  if (kept.some(isAffected)) {
    return `in clients, give ${name} narrower prefixes that do not cover these keys, and run ${up}`;
  }
  if (kept.length === 0) return `in clients, delete the entry ${name}, and run ${up}`;
  return writeEntry(name, kept, passwordFile !== undefined);
}

function writeEntry(name: string, access: typeof ROOT | readonly Permission[], hasPassword: boolean): string {
  const role = access === ROOT ? { name: ROOT, permissions: [] } : { name: "", permissions: access };
  const entry = declarationOf({ name, roles: [role] }, hasPassword);
  return `in clients, write \`${entry}\`, and run ${quotedCommand("up")}`;
}
