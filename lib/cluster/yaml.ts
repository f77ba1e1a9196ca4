import {
  isMap,
  isNode,
  isScalar,
  Lexer,
  LineCounter,
  parseDocument,
  Parser,
  visit,
  type Document,
} from "yaml";
import { DefinitionError, type ValidationIssue } from "../common/errors";
import { escapeText } from "../common/messages";
import { formatPath, type Path, type PlacedIssue } from "./schema-issues";

/**
 * Maximum length of a definition file. A longer file is probably not a definition, and would cause thousands of YAML
 * errors.
 */
const MAX_CHARACTERS = 256 * 1024;

/** Maximum nesting depth of a definition's YAML, far more than a valid definition needs. */
const MAX_DEPTH = 50;

/** Maximum number of YAML tokens, enough for about 6,000 keys. The parser compares each key with all others. */
const MAX_TOKENS = 50_000;

/** Length at which the YAML parser's error messages are cut, because they can quote long parts of the file. */
const MAX_MESSAGE_LENGTH = 160;

/** Matches characters that look like a space or like nothing, but are text to YAML. Web pages indent with them. */
const INVISIBLE = /[\u00a0\u2000-\u200b\u202f\u2060\ufeff]|^\u3000/;

const WRONG_FILE = "is this the right file?";
const MINIMAL_DEFINITION = "a minimal definition is: { name: my-cluster, target: local }";

/** The parsed YAML of a definition, with a method that locates validation errors in the file. */
interface YamlSource {
  readonly value: unknown;
  /** Returns the validation error with its position in the YAML file added: file name, line and column. */
  place(issue: PlacedIssue): ValidationIssue;
}

/**
 * Parses the YAML text of a definition, without validating its keys.
 *
 * @throws {DefinitionError} with the first error of the parser, because later ones usually follow from it
 */
export function readYaml(source: string, file: string): YamlSource {
  // A command reads its definition several times, and 500 clients take a tenth of a second to parse.
  if (latest?.source !== source || latest.file !== file) {
    latest = { source, file, parsed: parseYaml(source, file) };
  }
  return latest.parsed;
}

let latest: { readonly source: string; readonly file: string; readonly parsed: YamlSource } | undefined;

function parseYaml(source: string, file: string): YamlSource {
  // A lone carriage return is a line break in YAML, but not to the parser.
  const text = source.replace(/\r(?!\n)/g, "\n");
  const lines = new LineCounter();
  const at = (offset: number) => {
    const { line, col } = lines.linePos(offset);
    return { file, line, column: col };
  };
  const errorAt = (offset: number, message: string, remedy?: string) =>
    new DefinitionError([{ path: "", ...at(offset), message, remedy }]);
  lines.addNewLine(0);
  if (text.trim() === "") throw errorAt(0, "the file is empty", MINIMAL_DEFINITION);
  if (text.length > MAX_CHARACTERS) {
    const message = `the file is too large: ${text.length} characters, the limit is ${MAX_CHARACTERS}`;
    throw errorAt(0, message, WRONG_FILE);
  }
  for (const { index } of text.matchAll(/\n/g)) lines.addNewLine(index + 1);
  const excess = exceededLimit(text);
  if (excess !== undefined) throw errorAt(excess.offset, excess.message, WRONG_FILE);

  const document = parseDocument(text, {
    prettyErrors: false,
    // Fixed, or `%YAML 1.1` would turn `no` into false.
    schema: "core",
    resolveKnownTags: false,
    merge: true,
    stringKeys: true,
  });
  visit(document, (_, node) => {
    if (!isScalar(node) || node.type !== "PLAIN") return;
    const [start, end] = node.range ?? [0, 0];
    const invisible = INVISIBLE.exec(text.slice(start, end));
    if (invisible !== null) {
      const message = "contains a no-break space or another invisible character";
      throw errorAt(start + invisible.index, message, "delete it, or replace it with a normal space");
    }
    // A number that would lose its spelling stays text. So the tag 1.10 is not 1.1, and the count 100.000 is not 100.
    if (typeof node.value === "number" && String(node.value) !== node.source) node.value = node.source;
  });

  const [first] = [...document.errors, ...document.warnings];
  // The parser's message for this tells a programmer which function to call.
  if (first?.code === "MULTIPLE_DOCS") throw errorAt(first.pos[0], "only one YAML document is allowed");
  if (first?.code === "BAD_ALIAS" && /^\*[\s,\]]/.test(`${text.slice(first.pos[0])}\n`)) {
    throw errorAt(first.pos[0], "not valid YAML: * starts an alias", 'write it in quotes: "*"');
  }
  if (first !== undefined) throw errorAt(first.pos[0], printable(first.message, text));
  if (!isMap(document.contents)) {
    throw errorAt(0, "must be a mapping (key: value) at the top level", MINIMAL_DEFINITION);
  }
  try {
    return {
      value: document.toJS({ maxAliasCount: 100 }),
      place: ({ path, atKey, message, remedy }) => ({
        path: formatPath(path),
        message,
        remedy,
        ...at(offsetOf(document, path, atKey)),
      }),
    };
  } catch (error) {
    // An alias is unknown or expands without limit, or `<<` merges something other than a mapping.
    const { message } = error as Error;
    throw errorAt(offsetOfAlias(document, message), printable(message, text));
  }
}

function printable(message: string, text: string): string {
  // The parser quotes parts of the text, and a different file may contain secrets.
  if (!/\bname["']?\s*:/.test(text)) return "not valid YAML, and not a cluster definition";
  return `not valid YAML: ${escapeText(message.slice(0, MAX_MESSAGE_LENGTH)).replaceAll("\n", "\\n")}`;
}

/**
 * Returns the character offset at which the value at `path` starts in the YAML text (with `atKey`, its key). If the
 * path does not exist, its nearest existing parent is used.
 */
function offsetOf(document: Document, path: Path, atKey: boolean): number {
  const keyOffset = offsetOfKey(document, path);
  if (atKey && keyOffset !== undefined) return keyOffset;
  for (let length = path.length; length >= 0; length -= 1) {
    const node: unknown = length === 0 ? document.contents : document.getIn(path.slice(0, length), true);
    if (!isNode(node) || node.range == null) continue;
    // An empty value has no text, so point to its key.
    const isEmpty = isScalar(node) && node.range[0] === node.range[1];
    const isAround = length < path.length && length > 0;
    return isEmpty || isAround
      ? (offsetOfKey(document, path.slice(0, length)) ?? node.range[0])
      : node.range[0];
  }
  return 0;
}

function offsetOfKey(document: Document, path: Path): number | undefined {
  const parent: unknown = path.length <= 1 ? document.contents : document.getIn(path.slice(0, -1), true);
  if (!isMap(parent)) return undefined;
  const name = String(path.at(-1));
  const pair = parent.items.find(({ key }) => isScalar(key) && String(key.value) === name);
  return pair !== undefined && isScalar(pair.key) ? pair.key.range?.[0] : undefined;
}

/**
 * Returns where YAML text first exceeds `MAX_DEPTH` or `MAX_TOKENS`, if it does. Call it before parsing: on a stack
 * overflow, V8 can abort the process instead of throwing ("RegExpCompiler Allocation failed").
 */
function exceededLimit(text: string): { offset: number; message: string } | undefined {
  const parser = new Parser();
  let tokens = 0;
  for (const lexeme of new Lexer().lex(text)) {
    Array.from(parser.next(lexeme));
    if (parser.stack.length > MAX_DEPTH) return { offset: parser.offset, message: "nested too deeply" };
    if (++tokens > MAX_TOKENS) return { offset: parser.offset, message: "too many keys and values" };
  }
  return undefined;
}

/** Returns the character offset of the YAML alias (`*name`) that a parser error mentions; 0 if it mentions none. */
function offsetOfAlias(document: Document, message: string): number {
  let offset: number | undefined;
  visit(document, {
    Alias(_, { source, range }) {
      // The parser's error for an unknown alias has no position, but ends with the alias's name.
      if (message.endsWith(`: ${source}`)) offset ??= range?.[0];
    },
  });
  return offset ?? 0;
}
