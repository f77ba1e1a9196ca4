/** Members that stop responding after `restore` has prepared the new data, as they do if their disks are busy. */
import { expect, test } from "vitest";
import { optionsAfter } from "../support/backup-project";
import { LONG_MS } from "../support/timeouts";
import { stallingProject } from "./support/stalling-project";

test("restore: saves the undo during a stall, with one member down", { timeout: LONG_MS }, async () => {
  const project = await stallingProject({ members: 3, stopped: ["etcd-0"] });
  const output = await project.run("restore --yes");
  expect(await project.keys()).toEqual([]);

  await project.restore(optionsAfter("to undo this", output));
  expect(await project.keys(), "lost write").toEqual(["/app/late"]);
});
