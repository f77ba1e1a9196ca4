import { printData } from "../../common/print";
import type { RenderOptions } from "../../operations/render";
import type { CliCommand } from "../common-options";
import type { Run } from "../exit-codes";

export function declare(program: CliCommand, run: Run): void {
  program
    .command("render <member>")
    .description("Print the configuration files of a member")
    .commonOptions("cluster", "stack")
    .option("--file <path>", "path or name of one file (default: user data on AWS, otherwise etcd.env)")
    .action((member: string, options: RenderOptions) =>
      run(async () => {
        const { renderMember } = await import("../../operations/render.js");
        printData(await renderMember(member, options));
      }),
    )
    .examples(["render etcd-0", "render etcd-0 --file /etc/etcd/etcd.env"]);
}
