/** Changes of the users while a restore runs. */
import { describe, expect, test } from "vitest";
import { optionsAfter } from "../support/backup-project";
import { LONG_MS } from "../support/timeouts";
import {
  expectRestoredWith,
  holdRestore,
  STOPPED,
  usersOf,
  withChangedUsers,
} from "./support/access-project";

describe("restore: a late revocation", { timeout: LONG_MS }, () => {
  test.for([
    { after: "the plan", members: 3, options: "" },
    { after: "the plan", members: 1, options: "--without-undo" },
    { after: "the last check", members: 3, options: "" },
    { after: "the last check", members: 1, options: "--without-undo" },
  ])("is kept in one run: %j", async ({ after, members, options }) => {
    const { project } = await withChangedUsers({ members });
    const isEarly = after === "the plan";
    const moment = isEarly ? "stay as they are" : "continue with";
    const { code, output } = await holdRestore(project, { moment, options }, () =>
      project.etcdctl("user delete new"),
    );
    expect(code, output).toBe(0);
    await expectRestoredWith(project, []);

    const steps = [...new Set(output.match(new RegExp(`preparing the data again|${STOPPED}`, "g")))];
    expect(steps.indexOf("preparing the data again"), "stopped members before it").toBe(
      isEarly ? 0 : members,
    );
  });

  test.for(["will come back", "continue with"])(
    "is in the undo of --with-users, after the line %j",
    async (moment) => {
      const { project } = await withChangedUsers();
      const { code, output } = await holdRestore(project, { moment, options: "--with-users" }, () =>
        project.etcdctl("user delete new"),
      );
      expect(code, output).toBe(0);
      await expectRestoredWith(project, ["old"]);

      await project.restore(optionsAfter("to undo this", output));
      expect(await usersOf(project)).toEqual([]);
    },
  );
});
