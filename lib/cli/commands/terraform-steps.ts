import { printLine } from "../../common/print";
import type { CliCommand } from "../common-options";

/** Declares the hidden command that Terraform's provisioners run. */
export function declare(program: CliCommand): void {
  program
    .command("aws", { hidden: true })
    .description("Steps of a deploy on AWS, run by Terraform")
    .command("fetch-tarball")
    .runs(async (signal) => {
      const { fetchRequestedTarball } = await import("../../binaries/fetch-tarball.js");
      await fetchRequestedTarball({ signal, onLine: printLine });
    });
}
