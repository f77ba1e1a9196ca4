import { expect, onTestFinished, test } from "vitest";
import { printedRestore } from "../../support/drivers/restore-advice";
import { labProblem } from "../../support/lab/image/requirements";
import { etcdctl, underLoad, up } from "../../support/lab/ssh/expectations";
import { SshLab } from "../../support/lab/ssh/ssh-lab";
import { STEP_MS } from "../../support/timeouts";

const OPTIONS = { timeout: STEP_MS, skip: labProblem() !== undefined };

test("restore --prefix: restores keys, and undoes that, while a machine is off", OPTIONS, async () => {
  const lab = await SshLab.create();
  onTestFinished(() => lab.dispose(), STEP_MS);
  const values = (): Promise<string> => etcdctl(lab, "get", "/shop/", "--prefix", "--print-value-only");
  await up(lab);
  await etcdctl(lab, "put", "/shop/cart", "full");
  await etcdctl(lab, "put", "/shop/colour", "green");
  await lab.succeeds("backup", "take");
  await etcdctl(lab, "del", "/shop/cart");
  await etcdctl(lab, "put", "/shop/colour", "red");
  await lab.machine("etcd03").cutPower();

  const restore = (): Promise<string> =>
    lab.succeeds("restore", "--prefix", "/shop/", "--overwrite", "--yes");
  const output = await underLoad(lab, restore, ["etcd01", "etcd02"]);
  expect(await values()).toMatch(/full\ngreen/);

  await lab.succeeds(...printedRestore(output, "to put the replaced values back"), "--yes");
  expect(await values()).toMatch(/full\nred/);
});
