import type HandlebarsModule from "handlebars";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { lazyRequire } from "../common/lazy-require";
import { packageRoot } from "../common/package-root";
import { MACHINE, type MachineFile } from "./machine-layout";

/**
 * Files in `templates/scripts` that templates can include as Handlebars partials: shared functions, and sections of
 * long scripts.
 */
const PARTIALS = [
  "shake-hands.py",
  "is-protected.bash",
  "last-revision.bash",
  "missing-mount.sh",
  "etcd-backup-members.sh",
  "etcd-backup-folder.sh",
  "ssh-common.bash",
  "ssh-preflight.bash",
  "ssh-install.bash",
  "ssh-access.bash",
  "ssh-member.bash",
];

type CompiledTemplate = (context: object) => string;

const compiled = new Map<string, CompiledTemplate>();

/**
 * Renders a Handlebars template from `templates/` with the values in `context` and the paths in {@link MACHINE}. Throws
 * if a value is missing. Values are not escaped, so the caller must quote them.
 */
export function renderTemplate(name: string, context: object = {}): string {
  const template = compiled.get(name) ?? compile(name);
  compiled.set(name, template);
  return template({ ...MACHINE, ...context });
}

export const textFile = (path: string, content: string): MachineFile => ({ path, content, mode: "0644" });
export const programFile = (path: string, content: string): MachineFile => ({ path, content, mode: "0755" });

/** Renders a systemd unit from the template of the same name. */
export const unitFile = (name: string, context?: object): MachineFile =>
  textFile(`${MACHINE.unitFolder}/${name}`, renderTemplate(name, context));

function compile(name: string): CompiledTemplate {
  // Loaded on demand, because most commands do not need it. This build is one file, and loads faster than the default.
  const Handlebars = lazyRequire("handlebars/dist/handlebars.js") as typeof HandlebarsModule;
  const read = (file: string): string =>
    readFileSync(join(packageRoot(), "templates", `${file}.hbs`), "utf8");

  const options = { strict: true, noEscape: true, knownHelpersOnly: true, knownHelpers: { block: true } };
  const template = Handlebars.compile(read(name), options);
  // Handlebars would compile a partial that is given as text again for each rendering.
  const partials = Object.fromEntries(
    PARTIALS.map((file) => [file, Handlebars.compile(read(`scripts/${file}`), options)]),
  );
  return (context) => template(context, { helpers: { block }, partials });
}

/** Indentation of a YAML block scalar's lines in the cloud-config: one column more than its key, as YAML requires. */
const BLOCK_INDENT = " ".repeat(3);

/**
 * Formats any text as a YAML block scalar. Adds indentation and chomping indicators, unless a plain `|` preserves the
 * text.
 *
 * @see https://yaml.org/spec/1.2.2/#811-block-scalar-headers
 */
function block(text: string): string {
  const body = text.replace(/\n$/, "").replace(/^(?=.)/gm, BLOCK_INDENT);
  if (/^\S.*\S\n$/s.test(text)) return `|\n${body}`;

  const chomping = text.endsWith("\n") ? "+" : "-";
  return `|1${chomping}\n${body}`;
}
