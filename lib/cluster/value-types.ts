/**
 * Schemas for the values of a definition. `schema-issues.ts` adds the value to the messages of zod's own checks.
 * Refinements and transforms write their whole message, and can have a remedy.
 */
import * as z from "zod";
import { joinOr, quote } from "../common/messages";
import { parseCidr, parseIpv4 } from "./ipv4";
import {
  DAYS_FORM,
  DURATION_FORM,
  formatDays,
  formatDuration,
  formatSize,
  mustBe,
  parseDays,
  parseDuration,
  parseMilliseconds,
  parseSize,
  refuse,
  SIZE_FORM,
  type Parsed,
} from "./units";

export type Immutable<T> = T extends object ? { readonly [K in keyof T]: Immutable<T[K]> } : T;

/**
 * Returns an object schema that rejects unknown keys. It wraps `z.strictObject` with a return type that keeps the keys'
 * doc comments in `.d.ts` files, so that editors show them.
 */
export function keys<T extends z.core.$ZodShape>(shape: T): z.ZodObject<T, z.core.$strict> {
  return z.strictObject(shape);
}

/** Returns options for zod's `refine` that report "<message>, got <value>" and skip the value's remaining checks. */
export function refusal(message: string, remedy?: string): z.core.$ZodCustomParams {
  return { error: ({ input }) => `${message}, got ${quote(input)}`, params: { remedy }, abort: true };
}

/** Turns `parse` into a callback for zod's `transform`, which reports parse failures as validation errors. */
function parsedBy<I, V>(parse: (input: I) => Parsed<V>) {
  return (input: I, context: z.RefinementCtx): V => {
    const parsed = parse(input);
    if (parsed.ok) return parsed.value;
    context.addIssue({ code: "custom", message: parsed.message, params: { remedy: parsed.remedy } });
    return z.NEVER;
  };
}

export interface Range {
  readonly min?: number;
  readonly max?: number;
}

export const boolean = () => z.boolean("must be true or false");

export function integer({ min = 0, max }: Range = {}) {
  const range = max === undefined ? `, at least ${min}` : ` from ${min} to ${max}`;
  const error = `must be a whole number${range}`;
  const schema = z.int({ error, abort: true }).min(min, error);
  return max === undefined ? schema : schema.max(max, error);
}

/** Returns a schema that parses a size like `8GiB` into bytes. */
export const size = quantity(SIZE_FORM, /^\d+(\.\d+)? ?(B|KiB|MiB|GiB|TiB)?$/, parseSize, formatSize);

const DURATION = /^(0|(\d+(\.\d+)?(ms|s|m|h))+)$/;

/** Returns a schema that parses a duration like `1h30m` into milliseconds. */
export const duration = quantity(DURATION_FORM, DURATION, parseDuration, formatDuration, 0);

/** Like {@link duration}, for settings that etcd takes as a number of milliseconds. They also accept that number. */
export const milliseconds = quantity(DURATION_FORM, DURATION, parseMilliseconds, formatDuration);

/** Returns a schema that parses a duration like `30d` or `12h` into milliseconds. */
export const days = quantity(DAYS_FORM, /^(\d+d|(\d+(\.\d+)?(ms|s|m|h))+)$/, parseDays, formatDays, 0);

export function oneOf<const V extends string>(values: readonly V[], allowed?: string): z.ZodType<V, V> {
  return z.literal(values, `must be ${allowed ?? joinOr(values.map((known) => `"${known}"`))}`);
}

/** Returns a schema for a string that matches `pattern`. Its error message is "must be <allowed>". */
export function text(pattern: RegExp, allowed: string, remedy?: string) {
  return z
    .string(`must be ${allowed}`)
    .refine((value) => pattern.test(value), refusal(`must be ${allowed}`, remedy))
    .meta({ pattern: pattern.source });
}

/** Returns a schema that validates a string with `parse`, but outputs the string itself, not the parsed value. */
export function textAcceptedBy(parse: (text: string) => Parsed<unknown>, allowed: string) {
  return z.string(`must be ${allowed}`).superRefine((value, context) => void parsedBy(parse)(value, context));
}

/**
 * Returns a schema for a non-empty list of unique strings. The `item` schema must reject commas, because the list is
 * passed to etcd comma-separated.
 */
export function listOf<V extends string>(item: z.ZodType<V, V>): z.ZodType<readonly V[], readonly V[]> {
  return z
    .array(item)
    .refine((items) => items.length > 0, refusal("must be a list with at least one item"))
    .refine((items) => new Set(items).size === items.length, "must not contain duplicates")
    .meta({ minItems: 1, uniqueItems: true });
}

/** The history that auto compaction keeps: a duration (mode periodic) or a number of revisions (mode revision). */
type CompactionRetention = { readonly durationMs: number } | { readonly revisions: number };

export function compactionRetention() {
  const allowed =
    'a duration like "1h" (mode periodic), a number of revisions like 1000 (mode revision) or 0 (off)';
  const parse = (input: string | number): Parsed<CompactionRetention> => {
    const revisions = Number(input);
    if (/^\d+$/.test(String(input)) && Number.isSafeInteger(revisions)) {
      return { ok: true, value: { revisions } };
    }
    const parsed = parseDuration(input);
    return parsed.ok
      ? { ok: true, value: { durationMs: parsed.value } }
      : mustBe(allowed, input, parsed.remedy);
  };
  const count = z.number().meta({ type: "integer", minimum: 0 });
  return z.union([z.string(), count], `must be ${allowed}`).transform(parsedBy(parse));
}

export const ipv4Address = textAcceptedBy(parseIpv4, "an IPv4 address like 10.40.0.10").meta({
  format: "ipv4",
});

export const cidr = textAcceptedBy(parseCidr, "an IPv4 range like 10.40.0.0/24");

/** Schema for a lowercase domain name with at least two labels and no trailing dot. */
export const domainName = text(
  /^(?=.{1,253}$)[a-z0-9](?:[a-z0-9-]{0,61}[a-z0-9])?(?:\.[a-z0-9](?:[a-z0-9-]{0,61}[a-z0-9])?)+$/,
  'a domain like "etcd.example.internal"',
  "use lowercase letters, at least two labels and no trailing dot",
);

/** Matches a lowercase DNS name. Its last label must start with a letter, to reject invalid IPs like `10.1.0.300`. */
const DNS_NAME =
  /^(?=.{1,253}$)(?:[a-z0-9](?:[a-z0-9-]{0,61}[a-z0-9])?\.)*[a-z](?:[a-z0-9-]{0,61}[a-z0-9])?$/;

const isHost = (text: string): boolean =>
  parseIpv4(text).ok ||
  (/^[\da-f:.]+$/i.test(text) && URL.canParse(`http://[${text}]`)) ||
  (DNS_NAME.test(text) && URL.canParse(`http://${text}`));

export const MUST_BE_HOST = "must be a DNS name or an IP address";

export const hostName = z
  .string(MUST_BE_HOST)
  .refine(isHost, refusal(MUST_BE_HOST, "use e.g. etcd.example.com, 10.1.0.11 or fd00::11"));

/** Returns a schema for an absolute path. It rejects control characters, which would break etcd's environment file. */
export function absolutePath(example: string) {
  return text(/^\/[^\u0000-\u001f\u007f]*$/, "an absolute path", `use e.g. ${example}`);
}

/** Schema for the base URL of downloads: http or https, without credentials, a query or a fragment. */
export const baseUrl = textAcceptedBy((text) => {
  const refused = (message: string, remedy?: string): Parsed<string> =>
    refuse(message, text.replace(/\/\/.*@/, "//***@"), remedy);
  if (!/^https?:\/\/[\x21-\x7e]+$/.test(text) || /["'`\\<>{}|^]/.test(text) || !URL.canParse(text)) {
    return refused("must be an http or https URL");
  }
  const url = new URL(text);
  // Credentials would be visible in the EC2 user data.
  if (url.username !== "" || url.password !== "") {
    return refused(
      "must not contain a user name or password",
      "they would be visible in Terraform's plan; use a mirror without authentication",
    );
  }
  // Paths cannot be appended to a query.
  if (url.search !== "" || url.hash !== "") {
    return refused("must not have a query or fragment", "remove the part after the path");
  }
  return { ok: true, value: text };
}, "an http or https URL").meta({ format: "uri", pattern: "^https?://" });

/**
 * Returns a schema factory for values with a unit, like `8GiB` or `5m`. The factory takes a minimum and a maximum.
 *
 * @param maxWithoutUnit the largest plain number that editors accept. @default - the maximum
 */
function quantity(
  form: string,
  pattern: RegExp,
  parse: (input: string | number) => Parsed<number>,
  format: (value: number) => string,
  maxWithoutUnit?: number,
) {
  return ({ min = 0, max }: Range = {}): z.ZodType<number, string | number> => {
    const parseInRange = (input: string | number): Parsed<number> => {
      // In many countries, 60.000ms is a minute. No thousands separator follows a lone 0.
      if (/(?<!(?<!\d)0)\.\d\d0(?!\d)/.test(String(input))) {
        return refuse("is ambiguous", input, "remove the thousands separator, or the zeros after the point");
      }
      const parsed = parse(input);
      if (!parsed.ok) return parsed;
      if (parsed.value < min) return mustBe(`at least ${format(min)}`, input);
      if (max !== undefined && parsed.value > max) return mustBe(`at most ${format(max)}`, input);
      return parsed;
    };
    // `pattern` only goes into the JSON Schema for editors. Validation uses `parse`, which has better error messages.
    const withUnit = z.string().meta({ pattern: pattern.source });
    const plain = z.number().meta({ type: "integer", minimum: min, maximum: maxWithoutUnit ?? max });
    return z.union([withUnit, plain], `must be ${form}`).transform(parsedBy(parseInRange));
  };
}
