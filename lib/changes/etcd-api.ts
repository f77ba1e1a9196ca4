/** The requests with which a change talks to etcd. A simulation replaces them with a model. */
import { ClusterClient } from "../client";
import type { Progress } from "../common/print";
import { defaultCallTimeoutMs, type ClusterConnection, type ListedMember } from "../verification";
import { compareData, disarm, type DataComparison } from "./corruption";
import { cancelDowngrade, prepareDowngrade } from "./downgrade";
import { untilHealthy, type HealthOptions } from "./health";
import { updateUsers, type MemberUsers } from "./member-users";
import { addLearner, promote, removeMember, updatePeerUrl, type NewMember } from "./membership";

export type Credentials = Pick<ClusterConnection, "tls" | "user" | "connectTo">;

/** The members to which a request may be sent. */
type Via = readonly ListedMember[];

/** Each request can be repeated. Failures are `ExternalError`s. */
export interface EtcdApi {
  /** @returns `ETCD_INITIAL_CLUSTER` for the start of the learner */
  addLearner(via: Via, member: NewMember): Promise<string>;
  /** @param onWait is called while the learner catches up, and can throw to stop waiting */
  promote(via: Via, member: ListedMember, onWait: () => Promise<void>): Promise<void>;
  remove(via: Via, member: ListedMember): Promise<void>;
  updatePeerUrl(via: Via, member: ListedMember, peerUrl: string): Promise<void>;
  untilHealthy(members: Via, options: HealthOptions): Promise<void>;
  compareData(members: Via): Promise<DataComparison>;
  /** Clears the alarms CORRUPT of these members. */
  disarm(via: Via, memberIds: readonly string[]): Promise<void>;
  /** Waits until all members have data in the format of this minor version. */
  prepareDowngrade(members: Via, version: string, timeoutMs: number): Promise<void>;
  cancelDowngrade(via: Via): Promise<void>;
  updateUsers(via: Via, users: MemberUsers): Promise<void>;
  withClient<T>(via: Via, use: (client: ClusterClient) => Promise<T>): Promise<T>;
}

/** @param credentials is called for each request, because tunnels and certificates change during a run */
export function etcdApi(credentials: () => Credentials, { signal, onLine }: Progress): EtcdApi {
  const connect = (via: Via) => {
    const { tls, user, connectTo } = credentials();
    return { endpoints: via.flatMap(({ clientUrls }) => clientUrls.slice(0, 1)), tls, user, connectTo };
  };
  const withClient: EtcdApi["withClient"] = (via, use) =>
    ClusterClient.with({ ...connect(via), callTimeoutMs: defaultCallTimeoutMs }, use);
  return {
    withClient,
    addLearner: (via, member) => withClient(via, (client) => addLearner(client, member, { signal })),
    promote: (via, member, onWait) =>
      withClient(via, (client) => promote(client, member, { signal, onWait })),
    remove: (via, member) => withClient(via, (client) => removeMember(client, member, { signal })),
    updatePeerUrl: (via, member, peerUrl) =>
      withClient(via, (client) => updatePeerUrl(client, { ...member, peerUrl }, { signal })),
    untilHealthy: (members, options) => untilHealthy(connect(members), { ...options, signal, onLine }),
    compareData: (members) => withClient(members, ({ all }) => compareData(all)),
    disarm: (via, memberIds) => withClient(via, (client) => disarm(client, memberIds, { signal })),
    prepareDowngrade: (members, version, timeoutMs) =>
      withClient(members, (client) => prepareDowngrade(client, { version, signal, timeoutMs })),
    cancelDowngrade: (via) => withClient(via, (client) => cancelDowngrade(client, signal)),
    updateUsers: (via, users) => withClient(via, (client) => updateUsers(client, users, { signal, onLine })),
  };
}
