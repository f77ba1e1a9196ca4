import {
  isAlias,
  isMap,
  isNode,
  isScalar,
  Lexer,
  LineCounter,
  parseDocument,
  Parser,
  visit,
  type Document,
  type YAMLError,
} from "yaml";
import type { Mistake } from "../common/errors";
import { quote } from "../common/messages";
import { formatPath, type Path, type PlacedMistake } from "./schema-mistakes";

/** Upper limit that catches wrong files, which would cause thousands of YAML errors. */
const MAX_CHARACTERS = 256 * 1024;

const MINIMAL_DEFINITION = "a minimal definition has one line: name: my-cluster";

/** A parsed definition, with the position of each value. */
export interface YamlSource {
  readonly value: unknown;
  /** Adds file, line and column. */
  place(mistake: PlacedMistake): Mistake;
}

/** Parses YAML. Returns mistakes with their lines; does not throw. */
export function readYaml(text: string, file: string): { source: YamlSource } | { mistakes: Mistake[] } {
  const refuseFile = (message: string, remedy: string) => ({
    mistakes: [{ path: "", file, line: 1, column: 1, message, remedy }],
  });
  if (text.trim() === "") return refuseFile("the file is empty", MINIMAL_DEFINITION);
  if (text.length > MAX_CHARACTERS) {
    const message = `the file is too large: ${text.length} characters, the limit is ${MAX_CHARACTERS}`;
    return refuseFile(message, "is this the right file?");
  }
  const lines = linesOf(text);
  const at = (offset = 0) => {
    const { line, col } = lines.linePos(offset);
    return { file, line, column: col };
  };
  const read = toValue(text);
  if ("mistakes" in read) {
    return {
      mistakes: read.mistakes.map(({ offset, message, remedy }) => ({
        path: "",
        ...at(offset),
        message,
        remedy,
      })),
    };
  }
  const { document, value } = read;
  return {
    source: {
      value,
      place: ({ path, atKey, message, remedy }) => ({
        path: formatPath(path),
        message,
        remedy,
        ...at(offsetOf(document, path, atKey)),
      }),
    },
  };
}

function linesOf(text: string): LineCounter {
  const lines = new LineCounter();
  lines.addNewLine(0);
  for (const { index } of text.matchAll(/\n/g)) lines.addNewLine(index + 1);
  return lines;
}

function toValue(text: string): { document: Document; value: unknown } | { mistakes: YamlMistake[] } {
  const tooDeep = nestingMistake(text);
  if (tooDeep !== undefined) return { mistakes: [tooDeep] };
  const document = parseDocument(text, {
    prettyErrors: false,
    // Fixed, or `%YAML 1.1` would turn `no` into false.
    schema: "core",
    resolveKnownTags: false,
    merge: true,
  });
  const mistakes = yamlMistakes(document, text);
  // The mistakes quote parts of the text, and a different file may contain secrets.
  if (mistakes.length > 0 && !/\bname["']?\s*:/.test(text)) {
    const message = "not valid YAML, and not a cluster definition";
    return { mistakes: [{ offset: mistakes[0]?.offset, message, remedy: MINIMAL_DEFINITION }] };
  }
  if (mistakes.length > 0) return { mistakes };
  const { contents } = document;
  if (contents === null || (isScalar(contents) && contents.value === null)) {
    return { mistakes: [{ message: "the file contains no definition", remedy: MINIMAL_DEFINITION }] };
  }
  const read = toJs(document);
  if ("mistakes" in read) return read;
  if (!isMap(contents)) {
    const message = `must be a mapping (key: value) at the top level, got ${isScalar(contents) ? "a single value" : "a list"}`;
    return { mistakes: [{ offset: contents.range[0], message, remedy: MINIMAL_DEFINITION }] };
  }
  return { document, value: read.value };
}

/** The yaml package throws if aliases expand without limit, and if `<<` merges something other than a mapping. */
function toJs(document: Document): { value: unknown } | { mistakes: YamlMistake[] } {
  try {
    return { value: document.toJS({ maxAliasCount: 100 }) };
  } catch (error) {
    const reason = error instanceof Error ? error.message : String(error);
    return {
      mistakes: [
        {
          message: reason.startsWith("Excessive alias count")
            ? "too many YAML aliases"
            : `not usable as YAML: ${reason}`,
          remedy: "write out the values instead of using aliases",
        },
      ],
    };
  }
}

/** The offset of the value or its key. If neither is in the text, that of the nearest mapping or list around it. */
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

/** Later errors usually follow from the first ones. */
const MAX_SHOWN = 10;

/** Far above the depth of a valid definition. */
const MAX_DEPTH = 50;

/** Messages of the parser can contain long parts of the text. */
const MAX_MESSAGE_LENGTH = 160;

interface YamlMistake {
  /** Position in the text; absent for the file as a whole. */
  readonly offset?: number | undefined;
  readonly message: string;
  readonly remedy?: string | undefined;
}

/**
 * Checks the nesting before the text is parsed, because the parser is recursive: V8 does not throw but ends the
 * process when a regular expression is compiled at the end of the stack ("RegExpCompiler Allocation failed").
 */
export function nestingMistake(text: string): YamlMistake | undefined {
  const parser = new Parser();
  for (const lexeme of new Lexer().lex(text)) {
    Array.from(parser.next(lexeme));
    if (parser.stack.length > MAX_DEPTH) {
      return {
        offset: parser.offset,
        message: "nested too deeply",
        remedy: "is this the right file?",
      };
    }
  }
  return undefined;
}

/** Errors of the YAML parser, in words that do not require knowledge of YAML. */
function yamlMistakes(document: Document.Parsed, text: string): YamlMistake[] {
  const ofSyntax = [...document.errors, ...document.warnings]
    .toSorted((a, b) => a.pos[0] - b.pos[0])
    // The parser often reports the same mistake twice.
    .filter(
      ({ pos }, index, all) => index === 0 || text.slice(all[index - 1]!.pos[0], pos[0]).includes("\n"),
    );
  const all = ofSyntax.length > 0 ? ofSyntax : structureMistakes(document);
  const shown = all.slice(0, MAX_SHOWN).map((one) => ("pos" in one ? describeError(one, text) : one));
  const next = all[MAX_SHOWN];
  if (next === undefined) return shown;
  const offset = "pos" in next ? next.pos[0] : next.offset;
  return [...shown, { offset, message: `and ${all.length - MAX_SHOWN} more` }];
}

function describeError({ code, message, pos: [offset, end] }: YAMLError, text: string): YamlMistake {
  switch (code) {
    case "DUPLICATE_KEY":
      return {
        offset,
        message: `duplicate key ${quote(keyAt(text, offset))}`,
        remedy: "keep one of them",
      };
    case "TAB_AS_INDENT":
      return { offset, message: "not valid YAML: indented with a tab", remedy: "indent with spaces" };
    case "MULTIPLE_DOCS":
      return {
        offset,
        message: "the file must contain only one YAML document",
        remedy: "remove this line, or move what follows to another file",
      };
    case "TAG_RESOLVE_FAILED":
      return {
        offset,
        message: `unsupported YAML tag ${quote(text.slice(offset, end))}`,
        remedy: "remove it, or put the text in quotes",
      };
    default:
      return (
        syntaxMistake(message, text, offset) ?? { offset, message: `not valid YAML: ${oneLine(message)}` }
      );
  }
}

/** The most common typos, which the parser describes in terms of the YAML specification. */
function syntaxMistake(message: string, text: string, offset: number): YamlMistake | undefined {
  const wrongIndentation = {
    message: "not valid YAML: wrong indentation",
    remedy: "start all keys and list items of the same level in the same column",
  };
  const isFirstInLine = offset === 0 || text[offset - 1] === "\n";
  const missingBracket = /must be sufficiently indented and end with a (.)$/.exec(message)?.[1];
  if (missingBracket !== undefined) return { offset, message: `not valid YAML: missing "${missingBracket}"` };
  if (/^Nested mappings/.test(message)) {
    const [line = ""] = text.slice(offset).split("\n", 1);
    if (!/:(\s|$)/.test(line)) {
      // The value continues in the next line, which is indented too far.
      const indentation = /^\s*/.exec(text.slice(offset + line.length))?.[0].length ?? 0;
      return { offset: offset + line.length + indentation, ...wrongIndentation };
    }
    return {
      offset,
      message: 'not valid YAML: a second ": " in this line',
      remedy: "put text that contains it in quotes, and nested keys on lines of their own",
    };
  }
  if (/^A block sequence|same column$/.test(message) || (isFirstInLine && /at node end$/.test(message)))
    return { offset, ...wrongIndentation };
  return /^Implicit (map )?keys need/.test(message)
    ? {
        offset,
        message: 'not valid YAML: a line without "key: value"',
        remedy: "write a colon and a space after the key",
      }
    : undefined;
}

/** YAML that is valid, but not in a definition. */
function structureMistakes(document: Document.Parsed): YamlMistake[] {
  const mistakes: YamlMistake[] = [];
  const anchors = new Set<string>();
  visit(document, {
    Node(_, node) {
      if (!isAlias(node)) {
        if (node.anchor !== undefined) anchors.add(node.anchor);
      } else if (!anchors.has(node.source)) {
        mistakes.push({
          offset: node.range?.[0],
          message: `unknown YAML alias ${quote(`*${node.source}`)}`,
          remedy: "define the anchor first; text that starts with * must be in quotes",
        });
      }
    },
    Pair(_, { key }) {
      if (isScalar(key) && key.value !== null) return;
      const offset = isNode(key) ? key.range?.[0] : undefined;
      mistakes.push({
        offset,
        message: `a key must be text, got ${isScalar(key) ? "nothing" : "a list, a mapping or an alias"}`,
      });
    },
  });
  return mistakes;
}

function keyAt(text: string, offset: number): string {
  const end = text.slice(offset).search(/[:\n]/);
  return text.slice(offset, end < 0 ? undefined : offset + end).trim();
}

function oneLine(message: string): string {
  const line = message.replaceAll(/[\u0000-\u001f\u007f-\u009f\u2028\u2029]+/g, " ");
  return line.length > MAX_MESSAGE_LENGTH ? `${line.slice(0, MAX_MESSAGE_LENGTH - 1)}…` : line;
}
