/** The checks of `npm run lab`, in a clone without npm packages, on a machine that a mount namespace has altered. */
import { cpSync, readdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, onTestFinished, test } from "vitest";
import { runProgram } from "../../lib/common/run-program";
import { printed } from "../support/aws/shared-steps";
import { labProblem } from "../support/lab/image/requirements";
import { temporaryFolder } from "../support/temporary-folder";

/** Returns the message, after checking that nothing was changed. */
async function refusal(setup: string): Promise<string> {
  const folder = temporaryFolder("checks");
  onTestFinished(() => rmSync(folder, { recursive: true }));
  for (const path of ["test/tour", "test/support/lab/image"])
    cpSync(path, join(folder, "clone", path), { recursive: true });

  const script = `mkdir cache; mount --bind cache /var/cache; ${setup}; exec "$0" clone/test/tour/start.js`;
  const args = ["--mount", "sh", "-ec", script, process.execPath];
  const { exitCode, stdout, stderr } = await runProgram("unshare", args, { cwd: folder });

  expect({ exitCode, stdout }, stderr).toEqual({ exitCode: 2, stdout: "" });
  expect(readdirSync(join(folder, "clone"))).toEqual(["test"]);
  expect(readdirSync(join(folder, "cache"))).toEqual([]);
  return stderr;
}

describe.skipIf(labProblem() !== undefined)("npm run lab", () => {
  test.each(["ID=ubuntu ID_LIKE=debian VERSION_ID=24.04", "ID=debian VERSION_ID=11"])(
    "refuses %s",
    async (system) => {
      const message = await refusal(`echo ${system} >release; mount --bind release /etc/os-release`);
      expect(message).toContain("not Debian 12 or newer");
    },
  );

  test("reports missing packages and a missing Terraform in one message", async () => {
    const message = await refusal(
      "mount --bind /bin/false /usr/bin/python3; mount -t tmpfs tmpfs /usr/sbin; PATH=/nonexistent",
    );
    expect(message).toContain("terraform not found in PATH");

    const install = printed(/apt-get install .*nftables.*python3-venv/, message);
    expect((await runProgram("sh", ["-c", `${install} --simulate`])).failure).toBeUndefined();
  });

  test("refuses a Terraform that needs the user's variables", async () => {
    const shim = `printf '#!/bin/sh\\nexec "$REAL" "$@"' >terraform; chmod +x terraform`;
    const message = await refusal(`export REAL="$(command -v terraform)"; ${shim}; PATH=$PWD:$PATH`);
    expect(message).toContain("version manager");
  });

  test("refuses a clone that the lab would hide", async () => {
    const message = await refusal("mount --bind . /media; cd /media");
    expect(message).toContain("/media/clone");
  });
});
