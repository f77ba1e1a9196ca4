/** `defrag` with a lease that could expire. The drills cover `maintain`, and clusters with many leases. */
import { expect, test } from "vitest";
import { SLOW_MS } from "../support/timeouts";
import { commandsIn, localCluster, RISK } from "./support/leases";

const LONG = { timeout: SLOW_MS };

test("defrag: refuses for a single local member too, but not during the alarm NOSPACE", LONG, async () => {
  const { project, member } = await localCluster(1, 30, "256MiB");
  const refused = await project.run(["defrag"]);
  expect(refused.stderr).toMatch(RISK);
  expect(refused.output).not.toContain("the cluster is down");

  const request = { key: Buffer.from("large"), value: Buffer.alloc(1e6) };
  const writeUntilFull = async (): Promise<void> => {
    for (;;) await member.call(({ kv }, call) => kv.put(request, call));
  };
  await expect(writeUntilFull()).rejects.toMatchObject({ kind: "no-space" });

  const { stdout } = await project.run(["verify", "--checks", "no-alarms"]);
  expect(commandsIn(stdout)).toContainEqual(["defrag"]);
  for (const command of commandsIn(stdout)) await project.succeeds(...command);
  await project.succeeds("verify", "--checks", "write-read");
});
