/** A key that must survive every repair. */
import { expect } from "vitest";
import type { CliProject } from "../../../support/cli";

export async function putKept(project: CliProject): Promise<void> {
  expect((await project.etcdctl(["put", "/kept", "yes"])).output).toContain("OK");
}

/** Reads the key from this member's own data. */
export async function expectKept(project: CliProject, member: string): Promise<void> {
  const endpoint = project.running()[member]!.clientUrl;
  const { stdout } = await project.etcdctl([
    ...["get", "/kept", "--print-value-only", "--consistency=s"],
    `--endpoints=${endpoint}`,
  ]);
  expect(stdout, "lost write").toBe("yes\n");
}
