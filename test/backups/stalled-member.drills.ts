/** Members that stop responding after `restore` has prepared the new data, as they do if their disks are busy. */
import { expect, test } from "vitest";
import { optionsAfter } from "../support/backup-project";
import { LONG_MS, WAIT } from "../support/timeouts";
import { startRestoreProgram } from "./support/access-project";
import { stallingProject } from "./support/stalling-project";

/** After this time, the snapshot of the plan is too old to be the undo, so `restore` needs a second one. */
const SLOW_ANSWER_MS = 61_000;

test("restore: saves the undo during a stall, with one member down", { timeout: LONG_MS }, async () => {
  const project = await stallingProject({ members: 3, stopped: ["etcd-0"] });
  const output = await project.run("restore --yes");
  expect(await project.keys()).toEqual([]);

  await project.restore(optionsAfter("to undo this", output));
  expect(await project.keys(), "lost write").toEqual(["/app/late"]);
});

test("restore: saves the undo after a short stall, with one member down", { timeout: LONG_MS }, async () => {
  const project = await stallingProject({ members: 3, stopped: ["etcd-0"] });
  const restore = startRestoreProgram(project, {}, SLOW_ANSWER_MS);
  await expect.poll(() => restore.output(), WAIT).toMatch(/trying again|Error:/);
  for (const name of ["etcd-1", "etcd-2"]) await project.cli.signal(name, "SIGCONT");

  const { code, output } = await restore.result;
  expect(code, output).toBe(0);
  expect(output).toContain("trying again");
  expect(await project.keys()).toEqual([]);

  const [, undo] = /to undo this, run: cdktf-etcd restore (.*)/.exec(output) ?? expect.fail(output);
  await project.restore(undo);
  expect(await project.keys(), "lost write").toEqual(["/app/late"]);
});

test("restore: stops no member during a long stall, and works after it", { timeout: LONG_MS }, async () => {
  const project = await stallingProject();
  const pids = project.cli.pids();
  const { code, output: failure } = await startRestoreProgram(project, {}, SLOW_ANSWER_MS).result;
  expect(code, failure).toBe(1);
  expect(failure).toMatch(/Error: no response.*waiting for a disk.*no member was stopped/s);

  await project.cli.signal("etcd-0", "SIGCONT");
  expect(project.cli.pids()).toEqual(pids);
  expect(await project.keys(), "lost write").toEqual(["/app/late"]);

  await project.restore(optionsAfter("to retry", failure));
  expect(await project.keys()).toEqual([]);
});
