import { decimal } from "../changes/membership";
import type { MemberClient } from "../client";
import { getStatus, listMembers } from "../client/member-status";
import { readBucket } from "./database-format";
import type { Snapshot } from "./snapshot-file";

/**
 * Returns the types of the alarms that were active when a snapshot was taken. etcd stores each alarm as a key in the
 * bbolt bucket `alarm`: a protobuf `AlarmMember`, whose last byte is the type.
 */
export async function alarmsIn({ file }: Snapshot): Promise<Set<"CORRUPT" | "NOSPACE">> {
  const keys = [...(await readBucket(file, "alarm")).keys()];
  return new Set(keys.map((key) => (key.endsWith("\x02") ? "CORRUPT" : "NOSPACE")));
}

/**
 * Disarms the etcd alarms that a restored cluster inherited from its backup. These alarms would block requests,
 * although the members that raised them no longer exist.
 *
 * @throws {EndpointProblem}
 */
export async function disarmRestoredAlarms(
  member: MemberClient,
  onLine: (line: string) => void,
): Promise<void> {
  for (const { memberId, type } of (await getStatus(member)).alarms) {
    if ((await listMembers(member)).some(({ id }) => id === memberId)) continue;

    const alarm = type === "CORRUPT" ? "Corrupt" : "Nospace";
    const request = { action: "Deactivate", memberID: decimal(memberId), alarm } as const;
    await member.call(({ maintenance }, options) => maintenance.alarm(request, options));

    const advice = type === "CORRUPT" ? "; check the restored data" : "";
    onLine(`warning: disarmed the alarm ${type}, which was active when the backup was taken${advice}`);
  }
}
