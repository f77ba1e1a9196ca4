import type { DefragOptions } from "../../operations/defrag";
import type { CliCommand } from "../common-options";
import { terminalIo } from "../output/confirm-plan";

export function declare(program: CliCommand): void {
  program
    .command("defrag")
    .description("Defragment the database of every member, one at a time")
    .connectionOptions(
      ["defrag", "defrag --via ssm"],
      `
etcd reuses the space of deleted and compacted keys, but its files only shrink when they are
defragmented. A member does not respond during this time, so the leader comes last, and hands over
to another member first. Members with little free space are skipped. With --endpoints, only these
members are checked and defragmented. A load balancer leads to only one, so the command fails.
`,
    )
    .option("--timeout <duration>", "how long to wait before each member until all are healthy", "60s")
    .option(
      "--allow-downtime",
      "accept that short leases expire and, except locally, an outage with one or two members",
    )
    .commonOptions("noLock")
    .runs(async (signal, options: DefragOptions) => {
      const { defrag } = await import("../../operations/defrag.js");
      await defrag(options, terminalIo({}, signal));
    });
}
