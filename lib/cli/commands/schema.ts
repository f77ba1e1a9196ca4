import definitionSchema from "../../cluster/cluster.schema.json";
import { printLine } from "../../common/print";
import type { CliCommand } from "../common-options";
import type { Run } from "../exit-codes";

export function declare(program: CliCommand, run: Run): void {
  program
    .command("schema")
    .description("Print the JSON Schema of cluster.yaml, for editors")
    .action(() =>
      run(() => {
        printLine(JSON.stringify(definitionSchema, null, 2));
        return Promise.resolve();
      }),
    )
    .examples(["schema > cluster.schema.json"]);
}
