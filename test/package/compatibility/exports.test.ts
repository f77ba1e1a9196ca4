import { join } from "node:path";
import ts from "typescript";
import { expect, test } from "vitest";
import manifest from "../../../package.json";
import { adviceFor, pinned } from "./pinned";

/** The values and types that a module exports. Its imports are not loaded, because that would take seconds. */
function exportsOf(file: string): string[] {
  const program = ts.createProgram([file], { noResolve: true, noLib: true, types: [] });
  const checker = program.getTypeChecker();
  // `export *` appears as `__export`, and so fails the test.
  const { exports } = checker.getSymbolAtLocation(program.getSourceFile(file)!)!;
  return [...exports!.values()].map(({ name, declarations = [] }) => {
    const isType = declarations.every(ts.isTypeOnlyExportDeclaration);
    return isType ? `type ${name}` : name;
  });
}

test("package: keeps its entry points, and the values and types that they export", () => {
  const names = Object.entries(manifest.exports).flatMap(([path, files]) => {
    const entryPoint = join(manifest.name, path);
    if (typeof files === "string") return [entryPoint];
    const source = files.default.replace(/^\.\/dist\/(.*)\.js$/, "$1.ts");
    return exportsOf(source).map((name) => `${entryPoint}: ${name}`);
  });
  expect(names.sort(), adviceFor("exports.txt")).toEqual(pinned("exports.txt"));
});
