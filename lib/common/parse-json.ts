import { ExternalError, orUndefined } from "./errors";

/** @throws {ExternalError} if `text` is not JSON */
export function parseJson(text: string, origin: string, remedy: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    const detail = text.trim() === "" ? ": it is empty" : "";
    // The parser's error quotes the text, which may be a secret.
    throw new ExternalError(`${origin} is not JSON${detail}`, { remedy });
  }
}

/** @returns undefined if `text` is not JSON */
export const jsonIn = (text: string): unknown => orUndefined<unknown>(() => JSON.parse(text));
