import type { IAspect } from "cdktf";

/**
 * Tags every construct that has tags, including data sources, as CDKTF's manual teaches. It uses no imports, so tests
 * can also write it into an app.
 *
 * @see https://developer.hashicorp.com/terraform/cdktf/concepts/aspects
 */
export function taggingAspect(tags: Record<string, string>): IAspect {
  return {
    visit(node) {
      if ("tags" in node && "tagsInput" in node) node.tags = { ...tags, ...(node.tagsInput as object) };
    },
  };
}
