/** Quick tests run on any machine with Node and Git. If one needs more, it is skipped. In CI, that fails the run. */
import type { TestContext } from "vitest";
import { compareReleases } from "../../lib/cluster/etcd-release";
import { findOnPath } from "../../lib/common/run-program";
import { defaultEtcd } from "./etcd";

export const isCi = !["", "0", "false"].includes(process.env["CI"] ?? "");

/** Skips the rest of a test if the program is not in PATH. */
export function skipWithout({ skip }: TestContext, program: string): void {
  skip(findOnPath(program).length === 0, `${program} not found in PATH`);
}

/** Skips the rest of a test if it would run with etcd 3.5. */
export async function skipWithoutEtcd36({ skip }: TestContext): Promise<void> {
  const { release } = await defaultEtcd();
  skip(compareReleases(release, "3.6.0") < 0, `needs etcd 3.6 in PATH, found ${release}`);
}

/** Whether this is a run of the drills, which includes the slow tests that CI leaves out. */
export const areAllRun = process.env["DRILLS"] === "all";
