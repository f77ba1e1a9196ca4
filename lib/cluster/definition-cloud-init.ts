import * as z from "zod";
import { refuse } from "./units";
import { keys, refusal, text, textAcceptedBy, type Immutable } from "./value-types";

/* The keys under `aws.cloudInit`; see definition.ts. */

const RESERVED_PATHS = [
  // Settings, certificates, data and programs.
  /^\/(etc|var\/lib|var\/cache)\/etcd(-backup[^/]*)?(\/|$)/,
  /^\/((var\/)?run|usr\/local\/s?bin|etc\/profile\.d)\/(\.?etcd|\.new(\/|$))/,
  // Units and their drop-ins, including those for a prefix or for all units of a type. See systemd.unit(5).
  /\/systemd\/[^/]+\/(etcd|var-lib-etcd\.|((var-(lib-)?\.)?mount|service|timer)\.d(\/|$))/,
];

const PATH = 'an absolute path of letters, digits and _.@+=,-, without ".", ".." or empty parts';

const path = text(/^(\/(?!\.\.?(\/|$))[\w.@+=,-]+)+$/, PATH).refine(
  (value) => !RESERVED_PATHS.some((reserved) => reserved.test(value)),
  refusal("is reserved by cdktf-etcd", "use a different path; configure etcd in etcd.settings"),
);

/** Matches a CDKTF token anywhere in a string, including number tokens, which are huge negative numbers. */
export const REFERENCE = /\{TfToken\[|-8\.10956\d+e\+298/;

/** Matches characters that a YAML block scalar cannot contain unchanged, such as control characters. */
export const UNWRITABLE = /(?![\n\t])[\p{Cc}\p{Cs}\p{Zl}\p{Zp}\uFEFF\uFFFE\uFFFF]/u;

/**
 * Returns a schema for text in EC2 user data. The schema rejects CDKTF tokens, and control characters other than
 * newlines and tabs. `allowed` describes the expected value in errors, e.g. `a shell command`.
 */
const lines = (allowed: string) =>
  textAcceptedBy((value) => {
    // The errors do not quote the text, because it can be long.
    if (REFERENCE.test(value)) {
      const remedy = "write the value itself, or let a command read it, e.g. from an SSM parameter";
      return { ok: false, message: "must not contain a reference: user data is fixed at synthesis", remedy };
    }
    const [found] = UNWRITABLE.exec(value) ?? [];
    if (found === undefined) return { ok: true, value };
    return refuse("must not contain control characters other than newlines and tabs", found, "remove them");
  }, allowed);

const fileKeys = keys({
  /** Absolute path of the file that cloud-init writes. Paths that etcd or cdktf-etcd use are not allowed. */
  path,
  /** Text of the file, which is written unchanged. */
  content: lines("text"),
  /** File permissions as a quoted octal number. The file belongs to root. @default "0644" */
  permissions: text(/^0[0-7]{3}$/, 'an octal mode like "0644"', "write four digits, in quotes").default(
    "0644",
  ),
});

const ownKeys = keys({
  /** Files that are written before etcd is set up. @default - none */
  write_files: z.array(fileKeys).default([]),
  /** Packages that dnf or apt installs after etcd is set up. Their repository must be reachable. @default - none */
  packages: z.array(text(/^\w[\w.+:=~-]*$/, 'the name of a package like "htop"')).default([]),
  /**
   * Lines of a shell script that root runs once per instance, after `packages`. They must not reboot the machine or
   * stop etcd. A failure is printed on the console, and stops neither etcd nor the next command.
   * @default - none
   */
  runcmd: z.array(lines("a shell command")).default([]),
});

/** Schema of `aws.cloudInit`. Its type is explicit so that the keys' doc comments are kept in the `.d.ts` files. */
export const cloudInitKeys: z.ZodType<z.output<typeof ownKeys>, CloudInitDefinition> = ownKeys;

export interface CloudInitDefinition extends Immutable<z.input<typeof ownKeys>> {}
