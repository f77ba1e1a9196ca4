import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { existingResources } from "../../../support/aws/aws-state";
import type { RunningCli } from "../../../support/cli";
import type { Lab } from "../../../support/lab/lab";
import { STEP_MS } from "../../../support/timeouts";
import { TOPIC } from "../support/alarms";
import { IN_LAB, setKey } from "../support/shared-lab";
import { LOST_MEMBER, REBOOTED_MEMBER } from "./steps";
import {
  acceptanceLab,
  clusterName,
  FOR_LAB,
  hasPrinted,
  resultsFolder,
  startAcceptance,
} from "./support/in-lab";

/** The emulator neither reboots machines nor evaluates alarms, and the lab's timers are off. */
async function actAsAws(lab: Lab, running: RunningCli): Promise<void> {
  if (!(await hasPrinted(running, "waiting for the reboot"))) return;
  await lab.machine(REBOOTED_MEMBER).powerOff();
  await lab.machine(REBOOTED_MEMBER).powerOn();

  if (!(await hasPrinted(running, "waiting for the state ALARM"))) return;
  const setAlarm = (alarm: string, StateValue: string) =>
    lab.project.emulator.response("cloudwatch", "set_alarm_state", {
      AlarmName: `etcd-${clusterName(running.output())}/${alarm}`,
      StateValue,
      StateReason: "drill",
    });
  await setAlarm("backup", "ALARM");
  await setAlarm(`${LOST_MEMBER}/status`, "ALARM");

  if (!(await hasPrinted(running, "waiting for an hourly backup"))) return;
  await Promise.all(lab.machines.map((machine) => machine.run(["systemctl", "start", "etcd-backup"])));
  expect(lab.unsafeStops).toEqual([]);
  if (await hasPrinted(running, "waiting for the state OK of backup")) await setAlarm("backup", "OK");
}

test("acceptance run: passes all steps with only the deploy policy, and leaves nothing", IN_LAB, async () => {
  const lab = await acceptanceLab();
  onTestFinished(() => lab.dispose(), STEP_MS);
  const { emulator, folder } = lab.project;
  await setKey(lab, ["aws", "alarms"], { topicArn: TOPIC });

  const running = startAcceptance(lab, ...FOR_LAB, "--yes", "--deploy-role", "--megabytes", "1");
  const [{ code, output, stdout }] = await lab.syncDuring(
    Promise.all([running.result, actAsAws(lab, running)]),
  );
  expect(code, output).toBe(0);

  const results = resultsFolder(lab, output);
  const table = readFileSync(join(results, "report.txt"), "utf8");
  expect(stdout.slice(-table.length)).toBe(table);
  expect(table.match(/^\d\. .* passed +\d+ s +\w/gm)).toHaveLength(9);
  expect(table).toMatch(
    /fails with AccessDeniedException[^]* MB\/s[^]*to ALARM[^]*to OK[^]*down needs one run/,
  );
  const firstBoot = expect.stringMatching(/^console-first-boot-i-/);
  expect(readdirSync(results)).toEqual(["commands.log", firstBoot, firstBoot, firstBoot, "report.txt"]);
  expect(readFileSync(join(folder, "variables.log"), "utf8")).not.toMatch(/production/);

  expect(output).toMatch(/:key\/\S+ is scheduled for deletion/);
  expect(existingResources(await lab.project.readBack())).toEqual({});
  expect(await emulator.response("iam", "list_policies", { Scope: "Local" })).toMatchObject({ Policies: [] });
});
