import { ROOT, type User } from "./users";
import type { KeyRange } from "../client";
import { renderColumns } from "../common/columns";
import { joinAnd, quoteForShell } from "../common/messages";
import { hasNoEnd, prefixOf, type Access, type Role } from "./permissions";

/**
 * Formats users, their roles and their permissions as a table. Names are shell-quoted, so that a name with special
 * characters cannot imitate a different user.
 */
export function permissionTable(users: readonly User[]): string {
  const rows = users.flatMap(({ name: user, roles }) => {
    const cells = roles.flatMap((role) => rowsOf(role).map((row) => [quoteForShell(role.name), ...row]));
    return (cells.length === 0 ? [["", "none", ""]] : cells).map((row) => [quoteForShell(user), ...row]);
  });
  return renderColumns(["USER", "ROLE", "ACCESS", "KEYS"], rows);
}

function rowsOf({ name, permissions }: Role): string[][] {
  if (name === ROOT) return [["read and write", "all keys"]];
  if (permissions.length === 0) return [["none", ""]];
  return permissions.map((permission) => [accessWords(permission), rangeWords(permission)]);
}

export function accessWords({ canRead, canWrite }: Access): string {
  return joinAnd([...(canRead ? ["read"] : []), ...(canWrite ? ["write"] : [])]);
}

/** Describes a key range, e.g. `/micro/*`, `all keys`, `/a`, `/a up to /b` or `/a and all greater keys`. */
export function rangeWords(range: KeyRange): string {
  const prefix = prefixOf(range);
  if (prefix !== undefined) return prefix.length === 0 ? "all keys" : `${keyText(prefix)}*`;
  const { key, range_end: end } = range;
  if (end === undefined) return keyText(key);
  return hasNoEnd(end) ? `${keyText(key)} and all greater keys` : `${keyText(key)} up to ${keyText(end)}`;
}

/** Formats a key for display. Keys that are not printable text are quoted with `\xNN` escapes. */
function keyText(key: Buffer): string {
  const text = textOf(key);
  if (text !== null && /^[^\s"\\\p{C}]+$/u.test(text)) return text;
  const escaped = Array.from(key, (byte) =>
    byte >= 0x20 && byte < 0x7f && byte !== 0x22 && byte !== 0x5c
      ? String.fromCharCode(byte)
      : `\\x${byte.toString(16).padStart(2, "0")}`,
  );
  return `"${escaped.join("")}"`;
}

/** Decodes the bytes as UTF-8. Returns null if they are missing or not valid UTF-8. */
export function textOf(bytes: Buffer | undefined): string | null {
  const text = bytes?.toString();
  return text !== undefined && bytes?.equals(Buffer.from(text)) === true ? text : null;
}
