import { readFileSync } from "node:fs";
import { join } from "node:path";
import ts from "typescript";
import { expect, test } from "vitest";

/**
 * JSON has the values of Grafana's enums. An imported JSON file cannot be checked: its strings have the type `string`,
 * and unknown keys are accepted. So the text becomes an object literal.
 */
const DECLARATION = `
import type { Dashboard, Panel } from "@grafana/schema";
type Json<T> = T extends string ? \`\${T}\` : T extends object ? { [K in keyof T]: Json<T[K]> } : T;
export const dashboard: Json<Omit<Dashboard, "panels"> & { panels: Panel[] }> = `;

/** The errors of the compiler for each text. */
function typeErrors(texts: readonly string[]): string[][] {
  const files = new Map(
    texts.map((text, index) => [join(__dirname, `dashboard-${index}.ts`), DECLARATION + text]),
  );
  const options = { module: ts.ModuleKind.Node16, lib: ["lib.es5.d.ts"], types: [], skipLibCheck: true };
  const host = ts.createCompilerHost(options);
  host.readFile = (file) => files.get(file) ?? ts.sys.readFile(file);
  const program = ts.createProgram([...files.keys()], options, host);
  return [...files.keys()].map((file) =>
    ts
      .getPreEmitDiagnostics(program, program.getSourceFile(file))
      .map(({ messageText }) => ts.flattenDiagnosticMessageText(messageText, " ")),
  );
}

test("dashboard: matches Grafana's types, which reject a wrong key or value", () => {
  const text = readFileSync("templates/monitoring/dashboard.json", "utf8");
  const wrong = [text.replace('"gridPos"', '"gridPosition"'), text.replace('"absolute"', '"relative"')];
  expect(typeErrors([text, ...wrong])).toEqual([
    [],
    [expect.stringContaining("gridPosition")],
    [expect.stringContaining("relative")],
  ]);
});
