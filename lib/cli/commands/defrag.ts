import type { Command } from "commander";
import { defragment } from "../../changes/defragment";
import { withMembers, type ConnectionOptions } from "../../operations/connection/connect";
import { durationMs } from "../../operations/options";
import { printLine } from "../../print";
import { addConnectionOptions } from "../common-options";
import { EXIT } from "../exit-codes";
import type { Run } from "../program";

interface DefragOptions extends ConnectionOptions {
  readonly timeout: string;
}

export function declare(program: Command, run: Run): void {
  const command = program
    .command("defrag")
    .description("Defragment the database of every member, one at a time");
  addConnectionOptions(
    command,
    ["defrag", "defrag --target aws --via ssm"],
    `
etcd reuses the space of deleted and compacted keys, but its files only shrink when they are
defragmented. A member does not respond during this time, so the leader comes last, and hands over
to another member first. Members with little free space are skipped. With --endpoints, only these
members are checked and defragmented. A load balancer leads to only one, so the command fails.
`,
  )
    .option("--timeout <duration>", "how long to wait before each member until all are healthy", "60s")
    .action((options: DefragOptions) =>
      run(async (signal) => {
        const timeoutMs = durationMs("--timeout", options.timeout);
        await withMembers(options, signal, (client, connection) =>
          defragment(client, connection, { signal, timeoutMs, onLine: printLine }),
        );
        return EXIT.ok;
      }),
    );
}
