import { DefaultTokenResolver, StringConcat, TerraformLocal, Token, Tokenization } from "cdktf";
import type { Construct } from "constructs";

/** Formats a string for use in a Terraform expression: quotes literal text, and leaves a CDKTF token unchanged. */
export function hclString(value: string): string {
  return Token.isUnresolved(value) ? value : JSON.stringify(value);
}

/**
 * Escapes `${` and `%{` in a text, so that Terraform takes them literally. CDKTF tokens are not escaped, so references
 * to resources still work.
 * @see https://developer.hashicorp.com/terraform/language/expressions/strings#escape-sequences-1
 */
export function escapeTemplate(text: string): string {
  return text.replace(/([$%])\{(?!TfToken\[)/g, "$1$1{");
}

/** Adds a Terraform local, and returns its address, `local.NAME`. */
export function addLocal(scope: Construct, id: string, value: unknown): string {
  return `local.${new TerraformLocal(scope, id, value).friendlyUniqueId}`;
}

/**
 * Adds a Terraform local that evaluates `expression`, and returns its address, `local.NAME`. Use it to split a long
 * expression into readable parts.
 */
export function addExpressionLocal(scope: Construct, id: string, expression: string): string {
  return addLocal(scope, id, `\${${expression}}`);
}

/**
 * Adds a Terraform local whose value is a list of expressions, and returns its address, `local.NAME`. Each expression
 * gets its own line in the synthesized JSON.
 */
export function addListLocal(scope: Construct, id: string, expressions: readonly string[]): string {
  const templates = expressions.map((expression) => `\${${expression}}`);
  return addLocal(scope, id, templates);
}

/**
 * Replaces the CDKTF tokens in a value with the Terraform expressions that they stand for. Unlike tokens, the
 * expressions are stable, so they can be compared and hashed.
 *
 * @param preparing whether to resolve cross-stack references too. If false, two resources with the same Terraform
 * address in different stacks look identical.
 */
export function resolveTokens<T>(scope: Construct, value: T, preparing = false): T {
  const resolver = new DefaultTokenResolver(new StringConcat());
  return (Tokenization.resolve(value, { scope, resolver, preparing }) as T | undefined) ?? value;
}

/** A Terraform local that holds a multi-line text as a list of lines. The text is produced at synthesis. */
class Lines extends TerraformLocal {
  constructor(
    scope: Construct,
    id: string,
    private readonly text: () => string,
  ) {
    super(scope, id, []);
  }

  override toTerraform(): object {
    return { locals: { [this.friendlyUniqueId]: escapeTemplate(this.text()).split("\n") } };
  }
}

/**
 * Adds a Terraform local that holds a text as a list of lines, so that a diff of the synthesized JSON shows which lines
 * have changed.
 *
 * @param text called at synthesis to produce the text
 * @returns the Terraform expression that joins the lines
 */
export function addLinesLocal(scope: Construct, id: string, text: () => string): string {
  // `text` is not a `Lazy` value, because CDKTF would reword its errors.
  const lines = new Lines(scope, id, text);
  return `join("\\n", local.${lines.friendlyUniqueId})`;
}
