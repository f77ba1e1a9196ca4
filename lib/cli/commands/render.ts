import { printData } from "../../common/print";
import type { RenderOptions } from "../../operations/render";
import type { CliCommand } from "../common-options";

export function declare(program: CliCommand): void {
  program
    .command("render <member>")
    .description("Print the configuration files of a member")
    .commonOptions("cluster", "stack")
    .option("--file <path>", "path or name of one file (default: user data on AWS, otherwise etcd.env)")
    .runs(async (_, member: string, options: RenderOptions) => {
      const { renderMember } = await import("../../operations/render.js");
      printData(await renderMember(member, options));
    })
    .examples(["render etcd-0", "render etcd-0 --file /etc/etcd/etcd.env"]);
}
