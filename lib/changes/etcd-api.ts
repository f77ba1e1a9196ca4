/** The requests with which a change talks to etcd. A simulation replaces them with a model. */
import { deleteWatchMark, readWatchMark, type WatchMark } from "../access/watch-mark";
import { ClusterClient, settle, untilAborted } from "../client";
import { passThroughRaft, type ListedMember, type MemberStatus } from "../client/member-status";
import type { Progress } from "../common/print";
import { defaultCallTimeoutMs, type ClusterConnection } from "../verification/options";
import { compareData, type DataComparison } from "./corruption";
import { CANCEL_DOWNGRADE, prepareDowngrade } from "./downgrade";
import { untilHealthy, type HealthOptions } from "./health";
import { moveLeader } from "./leadership";
import { updateUsers, type MemberUsers } from "./member-users";
import { addLearner, decimal, send, untilAccepted, type EtcdRequest, type NewMember } from "./membership";
import { membersWithWatches } from "./open-watches";
import { promote } from "./promotion";

export type Credentials = Pick<ClusterConnection, "tls" | "user" | "connectTo">;

/** The members to which a request may be sent. */
type Via = readonly ListedMember[];

/** The etcd operations for changing a cluster's members. Each is safe to repeat. Most errors are `ExternalError`s. */
export interface EtcdApi {
  /**
   * Adds `member` to the cluster as a learner, unless it is already in etcd's member list. Returns the value of
   * `ETCD_INITIAL_CLUSTER` with which the new member must start.
   */
  addLearner(via: Via, member: NewMember): Promise<string>;
  /** Promotes a learner once it has caught up. `onWait` is called during the wait, and can throw to abort it. */
  promote(via: Via, member: ListedMember, catchUpMs: number, onWait: () => Promise<void>): Promise<void>;
  remove(via: Via, member: ListedMember): Promise<void>;
  /** Waits until the members are healthy, and returns their statuses, which all name the same leader. */
  untilHealthy(members: Via, options: HealthOptions): Promise<readonly MemberStatus[]>;
  /**
   * Makes the member `to` the leader, without retrying. `via` lists the members to connect to, and must include the
   * current leader. Rejects with an `EndpointProblem` on failure.
   */
  moveLeader(via: Via, to: ListedMember): Promise<void>;
  compareData(members: Via, options?: { readonly evenIfLarge: boolean }): Promise<DataComparison>;
  /** Disarms the CORRUPT alarms of the members in `memberIds`. */
  disarm(via: Via, memberIds: readonly string[]): Promise<void>;
  /**
   * Enables an etcd downgrade to the minor version `version`, and waits until all members have converted their data.
   */
  prepareDowngrade(members: Via, version: string, timeoutMs: number): Promise<void>;
  cancelDowngrade(via: Via): Promise<void>;
  updateUsers(via: Via, users: MemberUsers): Promise<void>;
  /** Reads the mark for open watches; undefined if there is none. Rejects with an `EndpointProblem` on failure. */
  readWatchMark(via: Via): Promise<WatchMark | undefined>;
  /** Deletes the mark if it is unchanged. */
  deleteWatchMark(via: Via, mark: WatchMark): Promise<void>;
  /** Returns the names of the members that may have an open watch. */
  membersWithWatches(members: Via): Promise<string[]>;
  withClient<T>(via: Via, use: (client: ClusterClient) => Promise<T>): Promise<T>;
}

/**
 * Creates the {@link EtcdApi} for a real cluster.
 *
 * @param credentials is called for each operation, because tunnels and certificates change during a run
 */
export function etcdApi(credentials: () => Credentials, { signal, onLine }: Progress): EtcdApi {
  const connect = (via: Via) => {
    const { tls, user, connectTo } = credentials();
    return { endpoints: via.flatMap(({ clientUrls }) => clientUrls.slice(0, 1)), tls, user, connectTo };
  };
  const withClient: EtcdApi["withClient"] = (via, use) =>
    ClusterClient.with({ ...connect(via), callTimeoutMs: defaultCallTimeoutMs }, use);
  const sendVia = (via: Via, ...requests: EtcdRequest[]): Promise<void> =>
    withClient(via, async (client) => {
      for (const request of requests) await send(client, request, signal);
    });

  return {
    withClient,
    addLearner: (via, member) => withClient(via, (client) => addLearner(client, member, signal)),
    promote: (via, learner, catchUpMs, onWait) =>
      withClient(via, (others) => promote({ learner, others, withClient, catchUpMs, onWait, signal })),
    remove: (via, member) =>
      withClient(via, async (client) => {
        await send(client, removeRequest(member), signal);
        // A member stores that an entry is committed only with the next one. If the last voter were killed before
        // that, it would wait forever for the vote of the removed one.
        await Promise.all(client.all.map((other) => settle(passThroughRaft(other))));
      }),
    moveLeader: (via, to) => withClient(via, (client) => moveLeader(client, to)),
    untilHealthy: (members, options) => untilHealthy(connect(members), { ...options, signal, onLine }),
    compareData: (members, options) =>
      withClient(members, ({ all }) =>
        untilAborted(compareData(all, { ...options, onNotice: onLine }), signal),
      ),
    disarm: (via, memberIds) => sendVia(via, ...memberIds.map(disarmRequest)),
    prepareDowngrade: (members, version, timeoutMs) =>
      withClient(members, (client) => prepareDowngrade(client, version, { signal, timeoutMs })),
    cancelDowngrade: (via) => sendVia(via, CANCEL_DOWNGRADE),
    updateUsers: (via, users) => withClient(via, (client) => updateUsers(client, users, { signal, onLine })),
    readWatchMark: (via) =>
      withClient(via, async (client) => (await client.hedged(readWatchMark, { signal })).value),
    deleteWatchMark: (via, mark) =>
      withClient(via, async (client) => {
        // The members may be electing a leader after a restart, and a mark that stays would cost another one.
        await untilAccepted({ purpose: "delete the mark for open watches" }, signal, () =>
          client.hedged((member) => deleteWatchMark(member, mark), { signal }),
        );
      }),
    membersWithWatches: async (members) => {
      // A member publishes its URL before it serves clients.
      const serving = members.filter(({ clientUrls }) => clientUrls.length > 0);
      if (serving.length === 0) return [];
      return withClient(serving, async (client) => {
        const found = await membersWithWatches(client, {
          tls: credentials().tls,
          callTimeoutMs: defaultCallTimeoutMs,
        });
        return found.map((member) => serving[client.all.indexOf(member)]!.name);
      });
    },
  };
}

function removeRequest({ id, name }: ListedMember): EtcdRequest {
  return {
    purpose: `remove ${name} from the cluster`,
    call: ({ cluster }, call) => cluster.memberRemove({ ID: decimal(id) }, call),
    done: /member not found/,
  };
}

function disarmRequest(id: string): EtcdRequest {
  const request = { action: "Deactivate", memberID: decimal(id), alarm: "Corrupt" } as const;
  return { purpose: "disarm the alarm CORRUPT", call: (etcd, call) => etcd.maintenance.alarm(request, call) };
}
