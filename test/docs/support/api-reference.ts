/** The reference in docs/api.md, from the docstrings. It only parses the sources: a type check would take seconds. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import ts from "typescript";
import schema from "../../../lib/cluster/cluster.schema.json";
import type { JsonSchema } from "../../../lib/cluster/schema-issues";
import { OMITTED_KEYS } from "../../../lib/constructs/cluster-props";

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

const declarationOf = (name: string, module: string): ts.Node =>
  statementsOf(module).find((each) => nameOf(each) === name)!;

/** Breaks the lines of a paragraph or list item, but not within code. */
export function wrap(text: string, indent = ""): string {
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

/** The docstring of a declaration as Markdown. Of its tags, only the parameters and the default are kept. */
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
      .replace(
        /^default (?:- (.*)|(.*))/,
        (_, prose?: string, value?: string) => `Default: ${prose ?? `\`${value}\``}`,
      );
  return { text, tags: tags.filter((tag) => /^(param|default)/.test(tag)).map(sentenceOf) };
}

/** The first sentence of a docstring, and its default. */
function summaryOf({ text, tags }: ReturnType<typeof docOf>): string {
  const [first, ...others] = [text, ...tags].join(" ").split(/(?<=\.)(?<!e\.g\.)\s+/);
  return [first, ...others.filter((sentence) => sentence.startsWith("Default:"))].join(" ");
}

const signatureOf = (node: ts.MethodDeclaration | ts.ConstructorDeclaration): string =>
  `\`${node.getText().slice(0, -node.body!.getWidth()).trim()}\``;

type Property = ts.PropertyDeclaration | ts.PropertySignature | ts.GetAccessorDeclaration;
const isProperty = (node: ts.Node): node is Property =>
  ts.isPropertyDeclaration(node) || ts.isPropertySignature(node) || ts.isGetAccessor(node);

function publicMembers(node: ts.Node): ts.Declaration[] {
  const members: readonly ts.Declaration[] =
    ts.isClassDeclaration(node) || ts.isInterfaceDeclaration(node) ? node.members : [];
  return members.filter((member) => (ts.getCombinedModifierFlags(member) & ts.ModifierFlags.Private) === 0);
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

/** Describes two levels of the definition, and names the third. A prop's own docstring takes precedence. */
function propsList(): string {
  const prefixes = { EtcdClusterProps: "", EtcdProps: "etcd.", AwsProps: "aws.", DeployProps: "" };
  const summaries = new Map<string, string>();
  for (const [path, key] of keysOf(schema)) {
    const tags = "default" in key ? [`Default: \`${JSON.stringify(key["default"])}\``] : [];
    summaries.set(path, summaryOf({ text: key["description"] as string, tags }));
  }
  for (const [name, prefix] of Object.entries(prefixes))
    for (const member of publicMembers(declarationOf(name, "constructs/cluster-props")).filter(isProperty))
      summaries.set(`${prefix}${member.name.getText()}`, summaryOf(docOf(member)));
  const keysBelow = (path: string): string => {
    const keys = [...summaries.keys()].flatMap((each) => {
      const [, parent, key] = /^(\w+\.\w+|\w+(?=\[\]))(?:\[\])?\.(\w+)$/.exec(each) ?? [];
      return parent === path ? [`\`${key}\``] : [];
    });
    return keys.length === 0 ? "" : ` (${keys.join(", ")})`;
  };
  return [...summaries]
    .filter(([path]) => /^\w+(\.\w+)?$/.test(path) && path !== "etcd" && path !== "aws")
    .map(([path, summary]) => item(`\`${path}\`${keysBelow(path)}: ${summary}`))
    .join("\n");
}

/** The construct, and the names of everything else that lib/index.ts exports. */
export function apiReference(): string {
  const members = publicMembers(declarationOf("EtcdCluster", "constructs/etcd-cluster"));
  const exported = statementsOf("index")
    .filter(ts.isExportDeclaration)
    .flatMap(({ exportClause }) => (exportClause as ts.NamedExports).elements)
    .filter(({ name }) => name.text !== "EtcdCluster");
  const namesOf = (isType: boolean): string =>
    exported
      .filter((each) => ts.isTypeOnlyExportDeclaration(each) === isType)
      .map(({ name }) => `\`${name.text}\``)
      .join(", ");
  return [
    "## Props",
    signatureOf(members.find(ts.isConstructorDeclaration)!),
    propsList(),
    "## Properties",
    members
      .filter(isProperty)
      .map((member) => item(`\`${nameOf(member)}\`: ${summaryOf(docOf(member))}`))
      .join("\n"),
    "## Methods",
    ...members.filter(ts.isMethodDeclaration).flatMap((method) => {
      const { text, tags } = docOf(method);
      return [`### ${nameOf(method)}`, signatureOf(method), text, tags.map(item).join("\n")];
    }),
    "## Other exports",
    [item(`Values: ${namesOf(false)}`), item(`Types: ${namesOf(true)}`)].join("\n"),
  ]
    .filter((part) => part !== "")
    .join("\n\n");
}
