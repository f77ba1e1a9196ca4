import type { Command } from "commander";
import { printData } from "../../common/print";
import type { RenderOptions } from "../../operations/render";
import { addExamples, CLUSTER_OPTION, TARGET_OPTION } from "../common-options";
import { EXIT, type Run } from "../exit-codes";

export function declare(program: Command, run: Run): void {
  const command = program
    .command("render <member>")
    .description("Print the configuration files of a member")
    .option(...CLUSTER_OPTION)
    .option(TARGET_OPTION[0], "aws, ssh or local (default: $TARGET, then `target` in cluster.yaml, then aws)")
    .option("--file <path>", "path or name of one file (default: user data on AWS, otherwise etcd.env)")
    .action((member: string, options: RenderOptions) =>
      run(async () => {
        const { renderMember } = await import("../../operations/render.js");
        printData(await renderMember(member, options));
        return EXIT.ok;
      }),
    );
  addExamples(command, [
    "render etcd-0",
    "render etcd-0 --file /etc/etcd/etcd.env",
    "render etcd-0 --target local",
  ]);
}
