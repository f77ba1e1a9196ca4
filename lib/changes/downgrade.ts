import { settle, type ClusterClient } from "../client";
import { getStatus, type MemberStatus } from "../client/member-status";
import { ExternalError } from "../common/errors";
import { pollUntil } from "../common/poll";
import type { WaitOptions } from "./health";
import { send, type EtcdRequest } from "./membership";

/**
 * The `ENABLE` action of etcd's downgrade request. It is a number, because the etcd3 package's TypeScript types and
 * protobuf messages disagree on the names.
 */
const ENABLE = 1;
const CANCEL = 2;

const downgrade =
  (request: object): EtcdRequest["call"] =>
  ({ maintenance }, call) =>
    maintenance.downgrade(request, call);

const POLL_MS = 200;

/**
 * Enables an etcd downgrade, and waits until all members have converted their data to the previous minor version. They
 * can then be restarted with that version one at a time: https://etcd.io/docs/v3.7/downgrades/downgrade_3_6/
 *
 * @param version the minor version to return to, for example `3.5`
 * @throws {ExternalError} if etcd rejects this, or takes too long
 */
export async function prepareDowngrade(
  client: ClusterClient,
  version: string,
  { signal, timeoutMs }: Omit<WaitOptions, "onLine">,
): Promise<void> {
  const enable: EtcdRequest = {
    purpose: `prepare the data for etcd ${version}`,
    call: downgrade({ action: ENABLE, version }),
    // The cluster has the old version after an interrupted run, and for some seconds after an upgrade or a
    // canceled downgrade. So this is repeated until the members report the downgrade.
    done: /downgrade job in progress|invalid downgrade target version/,
  };

  const isWanted = (reported = ""): boolean => reported.startsWith(`${version}.`);
  const hasWantedFormat = (status: MemberStatus): boolean =>
    isWanted(status.version) || (isWanted(status.downgradeTarget) && isWanted(status.storageVersion));
  const isPrepared = async (): Promise<boolean> => {
    await send(client, enable, signal);
    const answers = await Promise.all(client.all.map((member) => settle(getStatus(member))));
    return answers.every((answer) => answer.ok && hasWantedFormat(answer.value));
  };

  if (!(await pollUntil(isPrepared, { signal, timeoutMs, intervalMs: POLL_MS }))) {
    throw new ExternalError(`not all members have prepared their data for etcd ${version}`, {
      remedy:
        "this needs all members: to start those that do not run, first set the previous etcd.release again",
    });
  }
}

/**
 * The request that cancels an interrupted downgrade. Without it, etcd would keep the cluster at the older minor
 * version, and no member with a later version could join.
 */
export const CANCEL_DOWNGRADE: EtcdRequest = {
  purpose: "cancel the downgrade",
  call: downgrade({ action: CANCEL }),
  done: /no inflight downgrade job/,
};
