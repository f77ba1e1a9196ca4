import { expect } from "vitest";
import type { Lab } from "./lab";

/** The operator and the members get the role root. */
export async function enableAuthentication(lab: Lab): Promise<void> {
  const commands = [
    "user add root --no-password",
    "user add operator --no-password",
    "role add root",
    "user grant-role root root",
    "user grant-role operator root",
    "auth enable",
  ];
  await lab.machine("etcd-0").run(["bash", "-lec", commands.map((one) => `etcdctl ${one}`).join("\n")]);
  const granted = await lab.project.run(["grant", "--members"]);
  expect(granted.code, granted.output).toBe(0);
}
