/** What a restore of a prefix prints about keys. It never prints a value. */
import { isUtf8 } from "node:buffer";
import { quotedCommand } from "../common/advice";
import type { Diagnostic } from "../common/errors";
import { counted, escapeText, humanizeBytes, joinAnd } from "../common/messages";
import type { PrefixPlan } from "./prefix-plan";
import { requestBytes } from "./prefix-session";
import type { StoredKey } from "./stored-keys";

const MAX_NAMES = 3;
/** More of the keys that are too large are named, because the user may have to deal with each. */
const MAX_LARGE_NAMES = 10;
const MAX_NAME_CHARACTERS = 80;

/** Formats a key for one line of a terminal. Unless it is plain, it is quoted, with `\xNN` for each unsafe byte. */
export function formatKey(key: Buffer): string {
  const encoding = isUtf8(key) ? "utf8" : "latin1";
  const text = key.toString(encoding);
  if (text.length <= MAX_NAME_CHARACTERS && /^[\w/.:@+=~-]+$/.test(text)) return text;

  const unsafe = encoding === "utf8" ? /(?! )[\p{C}\p{Z}"\\]/gu : /[^ -~]|["\\]/g;
  const escapeBytes = (character: string): string =>
    Buffer.from(character, encoding).toString("hex").replace(/../g, "\\x$&");
  const start = Array.from(text).slice(0, MAX_NAME_CHARACTERS).join("");
  return `"${escapeText(start.replace(unsafe, escapeBytes))}"${start === text ? "" : "…"}`;
}

/** Lists the first few keys: `/a, /b, /c and 12 others`. */
export function nameKeys(keys: readonly StoredKey[]): string {
  return listFirst(keys, MAX_NAMES, ({ key }) => formatKey(key));
}

function listFirst(keys: readonly StoredKey[], count: number, format: (key: StoredKey) => string): string {
  const others = keys.length > count ? [counted(keys.length - count, "other")] : [];
  return joinAnd([...keys.slice(0, count).map(format), ...others]);
}

/** Returns a line for each state that some key has, with what happens to these keys. */
export function describeKeys({ keys }: PrefixPlan, overwrite: boolean): string[] {
  const rows = [
    [keys.missing, "missing, to create"],
    [keys.different, overwrite ? "different, to replace" : "different, to keep"],
    [keys.equal, "equal"],
    [keys.leased, "with a lease, to skip"],
  ] as const;

  return rows
    .filter(([found]) => found.length > 0)
    .map(([found, what]) => `  ${counted(found.length, "key")} ${what}: ${nameKeys(found)}`);
}

/** Names the keys that the cluster's `--max-request-bytes` does not allow. */
export function tooLargeProblem(keys: readonly StoredKey[]): Diagnostic {
  const withSize = ({ key, valueBytes }: StoredKey): string =>
    `${formatKey(key)} (${humanizeBytes(key.length + valueBytes)})`;
  const largestBytes = keys.reduce((largest, key) => Math.max(largest, requestBytes(key)), 0);
  // A member adds a header with the user's name.
  const wantedKiB = Math.ceil(largestBytes / 2 ** 10) + 1;

  return {
    message: `too large for a request to this cluster: ${listFirst(keys, MAX_LARGE_NAMES, withSize)}`,
    remedy: `set etcd.settings.maxRequestBytes to ${wantedKiB}KiB or more, and run ${quotedCommand("up")}`,
  };
}
