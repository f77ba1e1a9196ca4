/** The reference in docs/api.md, from the docstrings. It only parses the sources: a type check would take seconds. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import ts from "typescript";
import schema from "../../lib/cluster/cluster.schema.json";
import type { JsonSchema } from "../../lib/cluster/schema-mistakes";
import { OMITTED_KEYS } from "../../lib/constructs/cluster-props";

const WIDTH = 118;

const statementsOf = (module: string): readonly ts.Statement[] =>
  ts.createSourceFile(module, readFileSync(join("lib", `${module}.ts`), "utf8"), ts.ScriptTarget.Latest, true)
    .statements;

const nameOf = (node: ts.Node): string | undefined =>
  ts
    .getNameOfDeclaration(
      ts.isVariableStatement(node) ? node.declarationList.declarations[0] : (node as ts.Declaration),
    )
    ?.getText();

/** Breaks the lines of a paragraph or list item, but not within code. */
function wrap(text: string, indent = ""): string {
  const lines = [""];
  for (const word of text.match(/(?:`[^`]*`|\S)+/g) ?? []) {
    const line = lines.pop()!;
    if (line === "") lines.push(word);
    else if (line.length + word.length < WIDTH) lines.push(`${line} ${word}`);
    else lines.push(line, `${indent}${word}`);
  }
  return lines.join("\n");
}

const item = (text: string): string => wrap(`- ${text}`, "  ");
const code = (text: string): string => `\`\`\`ts\n${text}\n\`\`\``;

/** The docstring of a declaration as Markdown: its text, and a sentence for each tag. */
function docOf(node: ts.Node): { text: string; tags: string[] } {
  const [text = "", ...tags] = (ts.getJSDocCommentsAndTags(node).findLast(ts.isJSDoc)?.getText() ?? "")
    .replaceAll(/^\/\*\*|\*\/$|^ *\*(?!\/) ?/gm, "")
    .replaceAll(/\{@link (\S+)\}/g, "`$1`")
    .split(/\s@(?=param|returns|throws|default|see)/)
    .map((part) => part.trim());
  const sentenceOf = (tag: string): string =>
    tag
      .replaceAll(/\s+/g, " ")
      .replace(/^param (\S+)/, "`$1`:")
      .replace(/^throws \{(\w+)\}/, "Throws `$1`")
      .replace(
        /^default (?:- (.*)|(.*))/,
        (_, prose?: string, value?: string) => `Default: ${prose ?? `\`${value}\``}`,
      )
      .replace(/^returns/, "Returns")
      .replace(/^see/, "See");
  return { text, tags: tags.map(sentenceOf) };
}

function paragraphsOf(node: ts.Node): string[] {
  const { text, tags } = docOf(node);
  return [
    text,
    tags.join("\n").replaceAll("\nDefault:", " Default:").split("\n").filter(Boolean).map(item).join("\n"),
  ];
}

/** A declaration without its body and `export`. */
function signatureOf(node: ts.Node): string {
  const { body } = node as { body?: ts.Node };
  const text = node.getText().slice(0, body === undefined ? undefined : -body.getWidth());
  const indent = ts.isClassElement(node) ? /^ {2}/gm : /^export /g;
  return text.replaceAll(indent, "").replace(/[;\s]+$/, "");
}

function propertyItem(name: string, type: string, { text, tags }: ReturnType<typeof docOf>): string {
  return item(
    `**\`${name}\`**${type === "" ? "" : ` (\`${type}\`)`}: ${[text, ...tags].join(" ").replaceAll(/\s+/g, " ")}`,
  );
}

type Property = ts.PropertyDeclaration | ts.PropertySignature | ts.GetAccessorDeclaration;
const isProperty = (node: ts.Node): node is Property =>
  ts.isPropertyDeclaration(node) || ts.isPropertySignature(node) || ts.isGetAccessor(node);
const typeOf = ({ type, questionToken }: Property): string =>
  (type?.getText() ?? "").replaceAll(/\s+/g, " ").replace(questionToken ? / \| undefined$/ : "", "");

function publicMembers(node: ts.Node): ts.Declaration[] {
  const members: readonly ts.Declaration[] =
    ts.isClassDeclaration(node) || ts.isInterfaceDeclaration(node) ? node.members : [];
  return members.filter((member) => (ts.getCombinedModifierFlags(member) & ts.ModifierFlags.Private) === 0);
}

function sectionOf(name: string, module: string): string[] {
  // A function with overloads has several, the last of which is the implementation.
  const declarations = statementsOf(module).filter((each) => nameOf(each) === name);
  const node = declarations[0]!;
  const members = publicMembers(node);
  const signatures = declarations.length > 1 ? declarations.slice(0, -1) : declarations;
  const shown = name === "EtcdCluster" ? members.filter(ts.isConstructorDeclaration) : signatures;
  const hasSignature =
    name === "EtcdCluster" || !(ts.isClassDeclaration(node) || ts.isInterfaceDeclaration(node));
  const properties = members
    .filter(isProperty)
    .filter((member) => member.type !== undefined)
    .map((member) => propertyItem(member.name.getText(), typeOf(member), docOf(member)));
  return [
    `### ${name}`,
    hasSignature ? code(shown.map(signatureOf).join("\n")) : "",
    ...paragraphsOf(node),
    name === "EtcdCluster" ? "#### Properties" : "",
    name === "EtcdClusterProps" ? propsList() : properties.join("\n"),
    ...members
      .filter(ts.isMethodDeclaration)
      .flatMap((method) => [`#### ${nameOf(method)}`, code(signatureOf(method)), ...paragraphsOf(method)]),
  ];
}

function schemaType({ type, anyOf, items, ...rest }: JsonSchema): string {
  const values = "const" in rest ? [rest["const"]] : (rest["enum"] as unknown[] | undefined);
  if (values !== undefined) return values.map((value) => JSON.stringify(value)).join(" | ");
  if (anyOf !== undefined) return anyOf.map(schemaType).join(" | ");
  return items === undefined ? String(type).replace("integer", "number") : `${schemaType(items)}[]`;
}

/** The keys below a place of the JSON Schema, which has the docstrings of the definition. */
function* keysOf(
  { properties = {}, items, anyOf = [] }: JsonSchema,
  place = "",
): Iterable<[string, JsonSchema]> {
  for (const [key, inner] of Object.entries(properties)) {
    const path = place === "" ? key : `${place}.${key}`;
    if (OMITTED_KEYS.includes(path)) continue;
    yield [path, inner];
    // examples/cluster-full.yaml lists etcd's settings.
    if (path !== "etcd.settings") yield* keysOf(inner, path);
  }
  if (items !== undefined) yield* keysOf(items, `${place}[]`);
  for (const inner of anyOf) yield* keysOf(inner, place);
}

/** The keys of the definition, with the docstrings of the props where these have their own. */
function propsList(): string {
  const prefixes = { EtcdClusterProps: "", EtcdProps: "etcd.", AwsProps: "aws.", DeployProps: "" };
  const statements = statementsOf("constructs/cluster-props");
  const keys = new Map(keysOf(schema));
  const items = new Map(
    [...keys].map(([path, key]) => {
      const tags = "default" in key ? [`Default: \`${JSON.stringify(key["default"])}\``] : [];
      return [path, propertyItem(path, schemaType(key), { text: key["description"] as string, tags })];
    }),
  );
  for (const [name, prefix] of Object.entries(prefixes))
    for (const member of publicMembers(statements.find((each) => nameOf(each) === name)!).filter(
      isProperty,
    )) {
      const path = `${prefix}${member.name.getText()}`;
      const key = keys.get(path);
      const type = key === undefined || typeOf(member) === "false" ? typeOf(member) : schemaType(key);
      items.set(path, propertyItem(path, type, docOf(member)));
    }
  return [...items.values()].join("\n");
}

/** Everything that lib/index.ts exports. The props describe the types of the definition, which are only named. */
export function apiReference(): string {
  const sections: string[] = [];
  const otherTypes: string[] = [];
  for (const { moduleSpecifier, exportClause, isTypeOnly } of statementsOf("index").filter(
    ts.isExportDeclaration,
  )) {
    const module = (moduleSpecifier as ts.StringLiteral).text;
    for (const element of (exportClause as ts.NamedExports).elements) {
      const name = element.name.text;
      if ((isTypeOnly || element.isTypeOnly) && module.startsWith("./cluster/"))
        otherTypes.push(`\`${name}\``);
      else sections.push(...sectionOf(name, module));
    }
  }
  return [...sections, "### Other types", wrap(otherTypes.join(", "))]
    .filter((part) => part !== "")
    .join("\n\n");
}
