import { expect, onTestFinished, test, vi } from "vitest";
import { HANG_MS } from "../../timeouts";
import { labProblem } from "../image/requirements";
import { SshLab } from "../ssh/ssh-lab";

test.skipIf(labProblem() !== undefined)(
  "test machine: shuts down while a command is running on it",
  { timeout: 2 * HANG_MS },
  async () => {
    const lab = await SshLab.create(["one"]);
    onTestFinished(() => lab.dispose());
    const machine = lab.machine("one");
    const command = machine.exec(["/bin/sh", "-c", "touch /run/started; exec sleep infinity"]);
    await vi.waitFor(() => lab.on("one", "test -e /run/started"), { timeout: HANG_MS });

    await machine.powerOff();

    expect(machine.isOn).toBe(false);
    expect((await command).failure).toBeDefined();
  },
);
