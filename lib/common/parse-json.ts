import { ExternalError, tryOrUndefined } from "./errors";

/**
 * Parses JSON. On failure, the error says where the text came from (`origin`), but omits the possibly secret text.
 *
 * @throws {ExternalError} if `text` is not JSON
 */
export function parseJson(text: string, origin: string, remedy: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    const detail = text.trim() === "" ? ": it is empty" : "";
    // The parser's error quotes the text, which may be a secret.
    throw new ExternalError(`${origin} is not JSON${detail}`, { remedy });
  }
}

/** Parses JSON, or returns undefined if `text` is not JSON. */
export const tryParseJson = (text: string): unknown => tryOrUndefined<unknown>(() => JSON.parse(text));
