/** ESLint's rule `import-x/no-cycle` ignores imports of types, so this test looks for cycles instead. */
import { readdirSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { preProcessFile } from "typescript";
import { expect, test } from "vitest";

type Imports = ReadonlyMap<string, readonly string[]>;

/** For each source file, the ones that it imports in any way, including types and `import()`. */
function importsOf(sources: ReadonlyMap<string, string>): Imports {
  const resolveAll = (file: string, source: string): string[] =>
    preProcessFile(source)
      .importedFiles.filter(({ fileName }) => fileName.startsWith("."))
      .map(({ fileName }) => join(dirname(file), fileName).replace(/\.js$/, ""))
      .flatMap((path) => [`${path}.ts`, join(path, "index.ts")].find((each) => sources.has(each)) ?? []);
  return new Map([...sources].map(([file, source]) => [file, resolveAll(file, source)]));
}

function cyclesIn(imports: Imports): string[] {
  const cycles = new Set<string>();
  const finished = new Set<string>();
  const visit = (file: string, path: readonly string[]): void => {
    if (path.includes(file)) cycles.add([...path.slice(path.indexOf(file)), file].join(" → "));
    else if (!finished.has(file)) {
      for (const imported of imports.get(file) ?? []) visit(imported, [...path, file]);
      finished.add(file);
    }
  };
  for (const file of imports.keys()) visit(file, []);
  return [...cycles];
}

test("imports: no files import each other in a cycle", () => {
  const files = ["lib", "bin", "test"]
    .flatMap((folder) =>
      readdirSync(folder, { recursive: true, encoding: "utf8" }).map((name) => join(folder, name)),
    )
    .filter((file) => file.endsWith(".ts"));
  const imports = importsOf(new Map(files.map((file) => [file, readFileSync(file, "utf8")])));
  expect(imports.get("bin/cdktf-etcd.ts")).toContain("lib/cli/main.ts");
  expect(cyclesIn(imports)).toEqual([]);
});

test("imports: finds a cycle through types, exports and import()", () => {
  const sources = new Map([
    ["a.ts", 'import type { B } from "./b";'],
    ["b/index.ts", 'export type { B } from "../c";'],
    ["c.ts", 'const load = () => import("./a.js");'],
  ]);
  expect(cyclesIn(importsOf(sources))).toEqual(["a.ts → b/index.ts → c.ts → a.ts"]);
});
