import type { Emulator } from "../../../support/aws/emulator";

/** The topic does not exist, because neither AWS nor the emulator checks it before an alarm notifies. */
export const TOPIC = "arn:aws:sns:eu-central-1:123456789012:on-call";

interface Alarm {
  readonly AlarmName: string;
  readonly Dimensions?: readonly { readonly Name: string; readonly Value: string }[];
}

/** All CloudWatch alarms, by name. */
export async function alarmsOf(emulator: Emulator): Promise<Record<string, Alarm>> {
  const { MetricAlarms } = await emulator.response("cloudwatch", "describe_alarms");
  return Object.fromEntries((MetricAlarms as Alarm[]).map((alarm) => [alarm.AlarmName, alarm]));
}

/** The ID of the instance that each alarm watches, by the alarm's name. */
export async function watchedInstances(emulator: Emulator): Promise<Record<string, string>> {
  return Object.fromEntries(
    Object.values(await alarmsOf(emulator)).flatMap(({ AlarmName, Dimensions = [] }) =>
      Dimensions.map(({ Value }) => [AlarmName, Value]),
    ),
  );
}

/** What {@link watchedInstances} must return for these IDs of the members' instances. */
export function expectedAlarms(instanceIds: Readonly<Record<string, string>>): Record<string, string> {
  return Object.fromEntries(
    Object.entries(instanceIds).flatMap(([member, id]) =>
      ["status", "reboot"].map((kind) => [`etcd-demo/${member}/${kind}`, id]),
    ),
  );
}
