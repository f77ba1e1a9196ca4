import { printLine } from "../../common/print";
import type { CliCommand } from "../common-options";
import type { Run } from "../exit-codes";

/** Declares the hidden command that Terraform's provisioners run. */
export function declare(program: CliCommand, run: Run): void {
  program
    .command("aws", { hidden: true })
    .description("Steps of a deploy on AWS, run by Terraform")
    .command("fetch-tarball")
    .action(() =>
      run(async (signal) => {
        const { fetchRequestedTarball } = await import("../../binaries/fetch-tarball.js");
        await fetchRequestedTarball({ signal, onLine: printLine });
      }),
    );
}
