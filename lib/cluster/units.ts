import { quote } from "../common/messages";
import { DAY_MS } from "../common/time";

/** The result of parsing: the value, or an error message with optional advice on how to fix the input. */
export type Parsed<T> =
  | { readonly ok: true; readonly value: T }
  | { readonly ok: false; readonly message: string; readonly remedy?: string | undefined };

/** Returns a failed result with the text "<message>, got <input>". */
export function refuse(message: string, input: unknown, remedy?: string): Parsed<never> {
  return { ok: false, message: `${message}, got ${quote(input)}`, remedy };
}

/** Returns a parse failure with the message "must be <allowed>, got <input>", and an optional remedy. */
export function mustBe(allowed: string, input: unknown, remedy?: string): Parsed<never> {
  return refuse(`must be ${allowed}`, input, remedy);
}

const BYTES_PER_UNIT = { B: 1, KiB: 2 ** 10, MiB: 2 ** 20, GiB: 2 ** 30, TiB: 2 ** 40 } as const;
type SizeUnit = keyof typeof BYTES_PER_UNIT;

/** Description of a valid size, for error messages. */
export const SIZE_FORM = 'a size like "8GiB" or a whole number of bytes';

const SIZE_UNITS = "units are B, KiB, MiB, GiB and TiB";
const SIZE = /^(\d+(?:\.\d+)?) ?([A-Za-z]*)$/;
const ALMOST_A_SIZE_UNIT = /^([kmgt])i?b?$/i;

/**
 * Parses `8GiB`, `512MiB`, `1.5MiB` or a number of bytes. Decimal units like `GB` are not accepted, because they are
 * usually mistakes.
 *
 * @returns bytes
 */
export function parseSize(input: string | number): Parsed<number> {
  const [, digits, unit] = SIZE.exec(String(input)) ?? [];
  if (digits === undefined || unit === undefined) return mustBe(SIZE_FORM, input, SIZE_UNITS);
  if (!isSizeUnit(unit) && unit !== "") {
    const prefix = ALMOST_A_SIZE_UNIT.exec(unit)?.[1]?.toUpperCase();
    const remedy =
      prefix === undefined ? SIZE_UNITS : `write "${digits}${prefix}iB": only binary units are accepted`;
    return mustBe(SIZE_FORM, input, remedy);
  }
  const bytes = Number(digits) * BYTES_PER_UNIT[unit === "" ? "B" : unit];
  return isCount(bytes) ? { ok: true, value: bytes } : mustBe("a whole number of bytes", input);
}

/** Formats a number of bytes in binary units, without rounding: `2GiB`, `1.5GiB`, `1280MiB`. */
export function formatSize(bytes: number): string {
  const units: readonly SizeUnit[] = ["TiB", "GiB", "MiB", "KiB"];
  const unit =
    units.find((candidate) => {
      const size = BYTES_PER_UNIT[candidate];
      return bytes >= size && bytes % (size / 2) === 0;
    }) ?? "B";
  return `${bytes / BYTES_PER_UNIT[unit]}${unit}`;
}

const MS_PER_UNIT = { h: 3_600_000, m: 60_000, s: 1000, ms: 1 } as const;
type DurationUnit = keyof typeof MS_PER_UNIT;

/** Description of a valid duration, for error messages. */
export const DURATION_FORM = 'a duration like "100ms", "5m" or "1h30m"';

const DURATION_PART = /(\d+(?:\.\d+)?)(ms|s|m|h)/g;
const DURATION = new RegExp(`^(?:${DURATION_PART.source})+$`);

/**
 * Parses a duration like `100ms` or `1h30m`. Only 0 needs no unit. The syntax is that of Go
 * (https://pkg.go.dev/time#ParseDuration), limited to the units ms, s, m and h.
 *
 * @returns milliseconds
 */
export function parseDuration(input: string | number): Parsed<number> {
  const text = String(input);
  if (text === "0") return { ok: true, value: 0 };
  if (!DURATION.test(text)) return mustBe(DURATION_FORM, input, durationRemedy(text));
  const ms = [...text.matchAll(DURATION_PART)].reduce(
    (sum, [, amount, unit]) => sum + Number(amount) * MS_PER_UNIT[unit as DurationUnit],
    0,
  );
  // 1.005s is 1004.9999999999999 in binary floating point.
  const rounded = Math.round(ms);
  return Math.abs(ms - rounded) < 1e-6 && isCount(rounded)
    ? { ok: true, value: rounded }
    : mustBe("a whole number of milliseconds", input);
}

/** Like {@link parseDuration}, but a whole number without a unit is in milliseconds. */
export const parseMilliseconds = (input: string | number): Parsed<number> =>
  typeof input === "number" && isCount(input) ? { ok: true, value: input } : parseDuration(input);

export const DAYS_FORM = 'a duration like "30d" or "12h"';

/** Parses a duration like `30d` or `12h` into milliseconds. */
export function parseDays(input: string | number): Parsed<number> {
  // Days are not part of `parseDuration`, because etcd's own settings do not accept them.
  const days = /^(\d{1,5})d$/.exec(String(input))?.[1];
  if (days !== undefined) return { ok: true, value: Number(days) * DAY_MS };
  const parsed = parseDuration(input);
  return parsed.ok ? parsed : mustBe(DAYS_FORM, input, "units are s, m, h and d");
}

export const formatDays = (ms: number): string =>
  ms % DAY_MS === 0 ? `${ms / DAY_MS}d` : formatDuration(ms);

/** Formats a duration in the syntax of Go and etcd, e.g. `1h30m`. */
export function formatDuration(ms: number): string {
  let rest = ms;
  let text = "";
  for (const [unit, size] of Object.entries(MS_PER_UNIT)) {
    const amount = Math.floor(rest / size);
    if (amount > 0) text += `${amount}${unit}`;
    rest -= amount * size;
  }
  return text === "" ? "0s" : text;
}

function durationRemedy(text: string): string {
  if (/^\d+$/.test(text)) return `write the unit: "${text}ms", "${text}s", "${text}m" or "${text}h"`;
  if (/^\d+d$/.test(text)) return `write hours: "${Number(text.slice(0, -1)) * 24}h"`;
  if (/\d(us|µs|ns)$/.test(text)) return "the smallest unit is ms";
  return "units are ms, s, m and h";
}

function isSizeUnit(unit: string): unit is SizeUnit {
  return Object.hasOwn(BYTES_PER_UNIT, unit);
}

function isCount(value: number): boolean {
  return Number.isSafeInteger(value) && value >= 0;
}
