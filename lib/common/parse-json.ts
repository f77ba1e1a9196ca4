import { ExternalError, tryOrUndefined } from "./errors";

/**
 * Parses JSON. On failure, the error says where the text came from (`origin`), but omits the possibly secret text.
 *
 * @throws {ExternalError} if `text` is not JSON
 */
export function parseJson(text: string, origin: string, remedy: string): unknown {
  // The parser's error quotes the text, which may be a secret.
  const json = tryParseJson(text);
  if (json !== undefined) return json;
  const detail = text.trim() === "" ? ": it is empty" : "";
  throw new ExternalError(`${origin} is not JSON${detail}`, { remedy });
}

/** Parses JSON, or returns undefined if `text` is not JSON. */
export const tryParseJson = (text: string): unknown => tryOrUndefined<unknown>(() => JSON.parse(text));

/** Matches the strings and numbers of valid JSON. Strings are matched so that the digits in them are skipped. */
const STRING_OR_NUMBER = /"[^"\\]*(?:\\.[^"\\]*)*"|-?\d[\d.eE+-]*/g;

/** Whether a token of JSON is a number that overflows in JavaScript, or an integer whose digits would change. */
function isTooLarge(token: string): boolean {
  if (token.startsWith('"')) return false;
  const number = Number(token);
  return /^-?\d{16,}$/.test(token) ? String(number) !== token : !Number.isFinite(number);
}

/** Returns the digits of a number without its exponent, and without zeros at either end. */
const significantDigits = (number: string): string =>
  /[1-9](?:\d*[1-9])?/.exec(number.replace(/e.*|\./gi, ""))?.[0] ?? "";

/** Returns the first number in valid JSON whose digits JavaScript would change, such as most 64-bit IDs. */
export const firstInexactNumber = (json: string): string | undefined =>
  json
    .match(STRING_OR_NUMBER)
    ?.filter((token) => !token.startsWith('"'))
    .find((token) => significantDigits(token) !== significantDigits(String(Number(token))));

/** Like {@link tryParseJson}, but numbers that are too large for JavaScript become strings with the same digits. */
export function tryParseKeepingDigits(text: string): unknown {
  const json = tryParseJson(text);
  if (json === undefined || text.match(STRING_OR_NUMBER)?.some(isTooLarge) !== true) return json;
  // A reviver cannot see the digits before Node 21.
  return JSON.parse(text.replace(STRING_OR_NUMBER, (token) => (isTooLarge(token) ? `"${token}"` : token)));
}

/** Whether parsed JSON has more levels of objects and arrays than this. Code that walks it could overflow the stack. */
export function isDeeperThan(levels: number, value: unknown): boolean {
  if (typeof value !== "object" || value === null) return false;
  return levels === 0 || Object.values(value).some((child) => isDeeperThan(levels - 1, child));
}
