import { quote } from "../../common/messages";
import { CDKTF_TOKEN, withoutTokens } from "../aws-value-types";
import { issueAt, type Rule } from "./rule";

/**
 * Matches the start of an interpolation or directive in a Terraform string.
 * https://developer.hashicorp.com/terraform/language/expressions/strings#string-templates
 */
const TEMPLATE = /[$%]\{/;

/** Matches the key paths in a cluster definition, e.g. `aws.tags.team`, whose values may mix CDKTF tokens and text. */
const MIXED_TEXTS = /^aws\.(tags|(client|metrics)Access\.cidrs)\./;

/**
 * Validation rules that reject Terraform expressions in a cluster definition, because `${file(…)}` could read any file
 * of the user who deploys it. Exempt are `aws.cloudInit`, `etcd.backup.copyCommand`, and CDKTF tokens in TypeScript.
 */
export const expressionRules: readonly Rule[] = [
  function* noTerraformExpressions(definition, definedIn) {
    for (const [place, text] of textsIn(definition)) {
      // They are only in user data, which is escaped, and shell commands need `${NAME}`.
      if (place.startsWith("aws.cloudInit.")) continue;
      // This shell command is never part of a stack.
      if (place === "etcd.backup.copyCommand") continue;
      const hasTokens = definedIn === "typescript" && (CDKTF_TOKEN.test(text) || MIXED_TEXTS.test(place));
      const [found] = TEMPLATE.exec(hasTokens ? withoutTokens(text) : text) ?? [];
      if (found === undefined) continue;
      yield issueAt(
        place,
        `must not contain "${found}", which starts an expression in Terraform, got ${quote(text)}`,
        "write the value itself: the definition cannot contain variables",
      );
    }
  },
];

/** Yields every string in a nested value with its path, e.g. `members.1.name`. */
function* textsIn(value: unknown, path: readonly string[] = []): Iterable<readonly [string, string]> {
  if (typeof value === "string") yield [path.join("."), value];
  else if (typeof value === "object" && value !== null) {
    for (const [key, item] of Object.entries(value)) yield* textsIn(item, [...path, key]);
  }
}
