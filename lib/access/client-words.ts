/** Describes the changes of clients for a plan, and existing users as entries of `clients`. */
import { joinAnd, quoteForShell } from "../common/messages";
import { CLIENT_NAME, COMMON_NAME } from "../common/client-name";
import { accessOf, isAny, type ClientAccess, type ClientChange, type ClientProblem } from "./compare-clients";
import { accessWords, rangeWords, textOf } from "./permission-table";
import { beyond, isSameRange, overlap, prefixOf, type Permission } from "./permissions";
import { prefixProblem, writePrefix } from "../common/prefix";
import type { User } from "./users";

const USER_WORDS: Readonly<Record<ClientChange["kind"], string | undefined>> = {
  create: "create its user",
  recreate: "recreate its user, which was deleted",
  replace: "replace its user, which a client has created",
  "take-over": "take over its user, which was created by hand",
  update: undefined,
  delete: "delete its user",
  forget: "delete the role of its deleted user",
};

/** Names a client at the start of a line. The name of a deleted one comes from etcd. */
const clientLabel = (name: string): string => `client ${quoteForShell(name)}`;

export const describeProblem = ({ name, message }: ClientProblem): string =>
  `${clientLabel(name)}: ${message}`;

/** Describes a change in one line, e.g. `client shop: grant read on /prices/*; revoke write on /shop/*`. */
export function describeChange({ name, kind, wanted, gained, lost, steps }: ClientChange): string {
  const parts = [USER_WORDS[kind] ?? []].flat();
  if (steps.some((step) => step.kind === "password")) {
    parts.push("set the password from its file, because authentication is off");
  }

  if (isAny(gained)) parts.push(`grant ${accessList(gained)}`);
  if (isAny(lost)) parts.push(`revoke ${accessList(lost)}`);

  const kept = (wanted?.permissions ?? []).filter((permission) =>
    lost.permissions.some((revoked) => overlap(permission, revoked)),
  );
  if (kept.length > 0) parts.push(`keep ${accessList({ isRoot: false, permissions: kept })}`);

  if (parts.length === 0) parts.push("update its roles, with the same access");
  return `${clientLabel(name)}: ${parts.join("; ")}`;
}

/** Returns short phrases that name the clients whose changes need consent, e.g. `delete the user of shop and cart`. */
export function summarizeConsent(changes: readonly ClientChange[]): string[] {
  const groups = {
    "delete the user of": changes.filter(({ kind }) => kind === "delete"),
    "recreate the deleted user of": changes.filter(({ kind }) => kind === "recreate"),
    "take access from": changes.filter(({ lost }) => isAny(lost)),
  };
  return Object.entries(groups)
    .filter(([, group]) => group.length > 0)
    .map(([words, group]) => `${words} ${joinAnd(group.map(({ name }) => quoteForShell(name)))}`);
}

const accessList = ({ isRoot, permissions }: ClientAccess): string =>
  isRoot ? "the role root" : permissions.map(permissionWords).join(", ");

const permissionWords = (permission: Permission): string =>
  `${accessWords(permission)} on ${rangeWords(permission)}`;

/**
 * Returns the line of YAML that declares an existing user under `clients`. It never gives more access than the user
 * has. A comment names what an entry cannot express, such as a single key.
 */
export function declarationOf(user: User, hasPassword: boolean, hasOwnCertificate = false): string {
  const label = quoteForShell(user.name);
  if (!isClientName(user.name, hasOwnCertificate)) return `# ${label} is not a valid name for a client`;
  if (hasPassword && hasOwnCertificate) return `# ${label} has a password, so it cannot be declared`;

  const { isRoot, permissions } = accessOf(user);
  const declared = isRoot ? [] : prefixesOf(permissions);
  const list = (canWrite: boolean): string[] =>
    declared.filter((prefix) => prefix.canWrite === canWrite).map(({ text }) => JSON.stringify(text));

  const keys = Object.entries({ readWrite: list(true), read: list(false) })
    .filter(([, texts]) => texts.length > 0)
    .map(([key, texts]) => `${key}: [${texts.join(", ")}]`);
  if (isRoot) keys.push("root: true");

  const omitted = isRoot ? [] : beyond(permissions, declared);
  const comment =
    omitted.length === 0 ? "" : ` # cannot be declared: ${omitted.map(permissionWords).join(", ")}`;
  if (keys.length === 0) return `# ${label} has no prefix that it can read${comment}`;

  if (hasPassword) keys.push("password: true");
  const key = CLIENT_NAME.test(user.name) ? user.name : JSON.stringify(user.name);
  return `${key}: { ${keys.join(", ")} }${comment}`;
}

/** Whether an entry can have this name. Those in `pki/` are also names of files. */
export const isClientName = (name: string, hasOwnCertificate = false): boolean =>
  (hasOwnCertificate ? COMMON_NAME : CLIENT_NAME).test(name);

/** Returns the permissions that an entry can express, each with its prefix as it is written. */
function prefixesOf(permissions: readonly Permission[]): (Permission & { readonly text: string })[] {
  const prefixes: (Permission & { readonly text: string })[] = [];
  for (const range of permissions) {
    const prefix = textOf(prefixOf(range));
    if (prefix === null || /\p{C}|[$%]\{/u.test(prefix) || prefixProblem(writePrefix(prefix))) continue;
    if (prefixes.some((other) => isSameRange(other, range))) continue;

    // Several roles can add up to read and write access.
    const [lacking] = beyond([{ ...range, canRead: true, canWrite: true }], permissions);
    if (lacking?.canRead === true) continue;
    prefixes.push({ ...range, canRead: true, canWrite: lacking === undefined, text: writePrefix(prefix) });
  }
  return prefixes;
}
