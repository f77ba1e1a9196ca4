import definitionSchema from "../../cluster/cluster.schema.json";
import type { Command } from "commander";
import { printLine } from "../../common/print";
import { addExamples } from "../common-options";
import { EXIT, type Run } from "../exit-codes";

export function declare(program: Command, run: Run): void {
  const command = program
    .command("schema")
    .description("Print the JSON Schema of cluster.yaml, for editors")
    .action(() =>
      run(() => {
        printLine(JSON.stringify(definitionSchema, null, 2));
        return Promise.resolve(EXIT.ok);
      }),
    );
  addExamples(command, ["schema > cluster.schema.json"]);
}
