import assert from "node:assert/strict";
import { backupName, type Backup } from "../../../../lib/backups/backup";
import { BACKUP_KEYS } from "../../../../lib/cluster/bucket";
import { pollUntil } from "../../../../lib/common/poll";
import { printLine } from "../../../../lib/common/print";
import { outputsFrom } from "../../../../lib/project/outputs-file";
import { stateOf } from "../../../../lib/targets/aws/run-terraform";
import {
  endsHealthy,
  firstDeploy,
  lastScreen,
  MARKER,
  readme,
  restoreMarker,
} from "../../../support/aws/shared-steps";
import { destroy, saveConsoles } from "./clean-up";
import { connected, startTimeSeconds, whileWriting, writeData } from "./client";
import type { Commands } from "./commands";

export interface StepOptions {
  readonly megabytes: number;
  /** How long commands wait until the members are healthy. */
  readonly timeout: string;
  readonly deployRole: boolean;
}

interface Step {
  readonly title: string;
  /** @returns the assumptions about AWS that it has confirmed, and what it has measured */
  perform(run: Commands, options: StepOptions): Promise<string[]>;
}

export const REBOOTED_MEMBER = "etcd-1";
export const LOST_MEMBER = "etcd-2";

/** Members upload once an hour. */
const BACKUP_MINUTES = 70;
const ALARM_MINUTES = 20;
/** The kernel derives a start time from the clock, so it can vary a little for the same process. */
const START_TOLERANCE_SECONDS = 5;

export const STEPS: readonly Step[] = [
  {
    title: "missing instance",
    async perform(run) {
      const { output } = await run.run(
        `aws ssm start-session --region ${run.place.cluster.aws.region} --target i-0123456789abcdef0 ` +
          "--document-name AWS-StartPortForwardingSession --parameters portNumber=2379,localPortNumber=23790",
      );
      printLine(`  ${output.trim()}`);
      const [, code] = /An error occurred \((\w+)\)/.exec(output) ?? assert.fail("AWS has returned no error");
      return [`a session to a missing instance fails with ${code}`];
    },
  },
  {
    title: "deploy",
    async perform(run, { deployRole }) {
      const { name } = run.place.cluster;
      await firstDeploy(run, name);
      await endsHealthy(run, name, `${readme("cdktf-etcd verify")} --via ssm`);
      const diff = await run.succeeds("npx cdktf diff --skip-provider-lock");
      assert.ok(diff.includes("No changes."), `the plan after the deploy is not empty:\n${lastScreen(diff)}`);
      await saveConsoles(run, "first-boot");
      return [
        "members accept and format a new volume",
        "the image boots with the user data, and reaches S3",
        "the agent connects before the check times out",
        "a deploy leaves no drift",
        ...(deployRole ? ["the deploy policy and the boundary cover a deploy"] : []),
      ];
    },
  },
  {
    title: "manual backup",
    async perform(run, { megabytes }) {
      await writeData(run, megabytes);
      await etcdctl(run, `put ${MARKER.key} ${MARKER.value}`);
      const beganMs = performance.now();
      await run.succeeds("cdktf-etcd backup take");
      const speed = (megabytes / ((performance.now() - beganMs) / 1000)).toFixed(2);
      await run.succeeds("cdktf-etcd backup drill");
      return [
        `backup take saves ${megabytes} MB at ${speed} MB/s, including the check and the upload`,
        "S3 accepts the SDK's checksums, and KMS encrypts and decrypts backups",
      ];
    },
  },
  {
    title: "reboot",
    async perform(run, { timeout }) {
      const { instanceId } = await resourcesOf(run, REBOOTED_MEMBER);
      await connected(run, async (_, connection) => {
        const started = (): Promise<number> => startTimeSeconds(connection, REBOOTED_MEMBER);
        const before = (await started()) + START_TOLERANCE_SECONDS;
        await run.aws(`ec2 reboot-instances --instance-ids ${instanceId}`);
        // EC2 only queues the request, so `verify` could pass before the reboot.
        await waitFor(run, "the reboot", 15, async () => (await started().catch(() => 0)) > before);
      });
      await endsHealthy(run, run.place.cluster.name, `cdktf-etcd verify --wait ${timeout}`);
      return ["after a reboot, the volume is found and mounted before etcd starts"];
    },
  },
  {
    title: "roll",
    async perform(run, { timeout }) {
      const roll = `cdktf-etcd roll --all --yes --timeout ${timeout}`;
      const writes = await whileWriting(run, () => endsHealthy(run, run.place.cluster.name, roll));
      return [
        "a new instance can take over the volume and the interface",
        "tunnels reach new instances",
        `none of ${writes} acknowledged writes is lost`,
      ];
    },
  },
  {
    title: "lost member",
    async perform(run, { timeout }) {
      const { instanceId, dataVolumeId } = await resourcesOf(run, LOST_MEMBER);
      // The alarm of a new instance may still be on.
      await waitForAlarm(run, `${LOST_MEMBER}/status`, "OK");
      const ec2 = (words: string) =>
        run.succeeds(`aws ec2 ${words} --region ${run.place.cluster.aws.region}`);
      await ec2(`terminate-instances --instance-ids ${instanceId}`);
      await ec2(`wait instance-terminated --instance-ids ${instanceId}`);
      await ec2(`wait volume-available --volume-ids ${dataVolumeId}`);
      await ec2(`delete-volume --volume-id ${dataVolumeId}`);
      await ec2(`wait volume-deleted --volume-ids ${dataVolumeId}`);
      const { stdout, output } = await run.run("cdktf-etcd status --output json");
      const { endpoints = [] } = JSON.parse(stdout || "{}") as { endpoints?: { status: unknown }[] };
      const responding = endpoints.filter(({ status }) => status !== null);
      assert.ok(responding.length === 2, `status must reach exactly two members:\n${output}`);
      const alarm = await waitForAlarm(run, `${LOST_MEMBER}/status`, "ALARM");
      await endsHealthy(run, run.place.cluster.name, `cdktf-etcd up --yes --timeout ${timeout}`);
      return [
        "a lost instance leaves the other tunnels open",
        "a member rejoins with a new volume",
        ...alarm,
      ];
    },
  },
  {
    title: "hourly backup",
    async perform(run) {
      let latest: Backup | undefined;
      // A backup that is newer than the manual one has the marker, and is the one that the next step restores.
      await waitFor(run, "an hourly backup", BACKUP_MINUTES, async () => {
        const list = await run.succeeds("cdktf-etcd backup list --output json", "stdout");
        latest = (JSON.parse(list) as Backup[]).findLast(({ kind }) => kind === "regular");
        return latest?.id.startsWith(BACKUP_KEYS.manual) === false;
      });
      printLine(`  found ${backupName(latest!)}`);
      return ["the backup unit uploads from its sandbox", ...(await waitForAlarm(run, "backup", "OK"))];
    },
  },
  {
    title: "restore",
    async perform(run) {
      await restoreMarker(run, (words) => etcdctl(run, words));
      return [
        "S3 accepts the lock's conditions and the copy of a backup",
        "members reply through the bucket",
      ];
    },
  },
  {
    title: "destroy",
    async perform(run, { deployRole }) {
      const runs = await destroy(run);
      return [`down needs ${runs}`, ...(deployRole ? ["the deploy policy covers destroy"] : [])];
    },
  },
];

const etcdctl = (run: Commands, words: string): Promise<string> =>
  run.succeeds(`cdktf-etcd etcdctl --via ssm ${words}`, "stdout");

/** The IDs come from this run's own state, never from a search. */
async function resourcesOf({ place }: Commands, member: string) {
  const state = stateOf(place.cluster);
  return outputsFrom(await state.readOutput(), state.name).members.find(({ name }) => name === member)!.aws!;
}

async function waitFor(
  { signal }: Commands,
  what: string,
  minutes: number,
  condition: () => Promise<boolean>,
) {
  printLine(`  waiting for ${what}, up to ${minutes} minutes`);
  const timeoutMs = minutes * 60_000;
  const isMet = await pollUntil(condition, { timeoutMs, intervalMs: timeoutMs / 200, signal });
  assert.ok(isMet, `timed out waiting for ${what}`);
}

/** @returns what it has confirmed; nothing without `aws.alarms` */
async function waitForAlarm(run: Commands, alarm: string, state: "OK" | "ALARM"): Promise<string[]> {
  const { name, aws } = run.place.cluster;
  if (aws.alarms === undefined) return [];
  const read = `cloudwatch describe-alarms --alarm-names etcd-${name}/${alarm} --query MetricAlarms[0].StateValue`;
  await waitFor(
    run,
    `the state ${state} of ${alarm}`,
    ALARM_MINUTES,
    async () => (await run.aws(read)) === state,
  );
  return [`the alarm ${alarm} changes to ${state}`];
}
