/**
 * The record: a file on every machine that describes the cluster. Root on a machine can write anything into its copy,
 * so one copy alone proves nothing.
 */
import * as z from "zod";
import { isDeepStrictEqual } from "node:util";
import { restoreSchema } from "../../backups/restore-schema";
import { memberAddress } from "../../cluster/addresses";
import { quorum } from "../../cluster/cluster";
import { CLUSTER_NAME, dataFolder, HOST_KEY, MEMBER_NAME, SSH_HOST } from "../../cluster/definition";
import { tryOrUndefined } from "../../common/errors";
import { tryParseJson } from "../../common/parse-json";

/** Schema for an etcd member's ID or name. Text with unusual characters, e.g. a space, is parsed as `"unknown"`. */
const word = z
  .string()
  .regex(/^[\w.-]*$/)
  // Such text is not rejected, because a member that was added by hand can have any name.
  .catch("unknown");
const urls = z
  .array(
    z
      .url()
      .regex(/^\w+:\/\/[\w.:[\]-]+$/)
      .catch("http://unknown"),
  )
  .readonly();

const identitySchema = z.object({
  name: z.string().regex(CLUSTER_NAME),
  /** Random ID that distinguishes clusters of the same name. */
  id: z.uuid(),
});

/**
 * Schema of `cdktf-etcd.json`, the file that records a cluster's name, ID, machines and members. Every machine has a
 * copy, so that `up` can read it from any computer, even while etcd is down.
 */
export const recordSchema = identitySchema.extend({
  /** Change counter of `cdktf-etcd.json`, the cluster's state file on each machine. 0 if it is invalid or unsaved. */
  serial: z.number().nonnegative(),
  /** The `etcd.dataDir` with which the cluster was deployed; undefined if it is not known. */
  dataDir: dataFolder.optional(),
  /** The cluster's machines, including those that are about to join or leave. */
  machines: z.array(
    z.object({
      name: z.string().regex(MEMBER_NAME),
      address: memberAddress,
      clientAddress: memberAddress.optional(),
      sshHost: z.string().regex(SSH_HOST).optional(),
      hostKey: z.string().regex(HOST_KEY).optional(),
    }),
  ),
  /** etcd's member list; empty until the members have formed the cluster. */
  members: z
    .array(z.object({ id: word, name: word, peerUrls: urls, clientUrls: urls, isLearner: z.boolean() }))
    .readonly(),
  /** Progress of the latest restore from a backup, finished or not. */
  restore: restoreSchema.optional(),
});
export type SshRecord = z.infer<typeof recordSchema>;

export const emptyRecord = ({ name, id }: Pick<SshRecord, "name" | "id">): SshRecord => ({
  name,
  id,
  serial: 0,
  machines: [],
  members: [],
});

/**
 * Parses `cdktf-etcd.json`, the file that lists a cluster's machines and members. If the file is partly invalid,
 * returns a record with only the cluster's name and ID, so that `up` can repair the file.
 *
 * @returns undefined if even the name or ID cannot be read
 */
export function parseRecord(text = ""): SshRecord | undefined {
  const value = tryParseJson(text);
  return tryOrUndefined(() => recordSchema.safeParse(value).data ?? emptyRecord(identitySchema.parse(value)));
}

interface ChosenRecord {
  /**
   * The most trustworthy copy of `cdktf-etcd.json`, the file on each machine that lists the cluster's machines and
   * members. Entries that may be forged are left out.
   */
  readonly record: SshRecord;
  readonly unconfirmed: SshRecord["machines"];
}

/**
 * Picks the most trustworthy copy of the file that lists an SSH cluster's machines and members. Each machine stores a
 * copy, and a compromised machine could forge its own.
 *
 * @param found the copies read from the machines
 * @param local this computer's copy
 * @param defined addresses of machines that are known to belong to the cluster, e.g. from `cluster.yaml`
 */
export function chooseRecord(
  found: readonly SshRecord[],
  local: SshRecord | undefined,
  defined: readonly string[],
): ChosenRecord | undefined {
  // If machines belong to different clusters of this name, the known one or the one with the most machines is meant.
  const weight = ({ id }: SshRecord): number =>
    id === local?.id ? found.length + 1 : found.filter((copy) => copy.id === id).length;
  const identity = found.toSorted((a, b) => weight(b) - weight(a))[0] ?? local;
  if (identity === undefined) return undefined;

  const known = local?.id === identity.id ? local : undefined;
  const records = found
    .filter(({ id, serial }) => id === identity.id && serial > 0)
    .sort((a, b) => a.serial - b.serial);

  const hasMajority = (agrees: (record: SshRecord) => boolean): boolean =>
    records.filter(agrees).length >= Math.max(2, quorum(records.length));
  const isConfirmed = (record: SshRecord): boolean =>
    isDeepStrictEqual(record, known) || hasMajority((other) => isDeepStrictEqual(other, record));
  // Prefer the newest copy that matches `local` or is on a majority of the machines, then the oldest, then `local`.
  // A run acts on a change only after saving it everywhere, so the older copy is still true after an interruption.
  const record = records.findLast(isConfirmed) ?? records[0] ?? known ?? emptyRecord(identity);

  const unconfirmed: ChosenRecord["unconfirmed"] = [];
  // A machine that is not in `defined` is dropped, unless `local` or most copies list it.
  const machines = record.machines.flatMap((machine) => {
    const isNamed = (other: SshRecord): boolean =>
      other.machines.some((entry) => isDeepStrictEqual(entry, machine));
    if (defined.includes(machine.address) || hasMajority(isNamed)) return machine;
    // The local entry is used, because a forged sshHost would lead to a different machine.
    const entry = known?.machines.find(({ address }) => address === machine.address);
    if (entry === undefined) unconfirmed.push(machine);
    return entry ?? [];
  });

  return { record: { ...record, machines }, unconfirmed };
}
