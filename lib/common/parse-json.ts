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

/** Whether parsed JSON has more levels of objects and arrays than this. Code that walks it could overflow the stack. */
export function isDeeperThan(levels: number, value: unknown): boolean {
  if (typeof value !== "object" || value === null) return false;
  return levels === 0 || Object.values(value).some((child) => isDeeperThan(levels - 1, child));
}
