/**
 * The record: a file on every machine that describes the cluster. Root on a machine can write anything into its copy,
 * so one copy alone proves nothing.
 */
import * as z from "zod";
import { isDeepStrictEqual } from "node:util";
import { parseBackupName, type Restore } from "../../backups/backup";
import { memberAddress } from "../../cluster/addresses";
import { quorum } from "../../cluster/cluster";
import { CLUSTER_NAME, dataFolder, HOST_KEY, MEMBER_NAME, SSH_HOST } from "../../cluster/definition";
import { tryOrUndefined } from "../../common/errors";
import { tryParseJson } from "../../common/parse-json";

const backupFile = z.string().refine((name) => parseBackupName(name) !== undefined);

const oldDatabase = z.object({
  member: z.string().regex(MEMBER_NAME),
  address: memberAddress.optional(),
  revision: z.int().nonnegative().optional(),
});

/** Schema of a recorded restore. It is strict, because its strings become part of paths, shell commands and advice. */
const restoreSchema = z.object({
  backup: z
    .object({ id: backupFile, sizeBytes: z.int().nonnegative() })
    .transform((file) => ({ ...parseBackupName(file.id)!, ...file })),
  token: z.string().regex(/^\w[\w-]{0,63}$/),
  members: z.hex(),
  revision: z.int().nonnegative(),
  bumpRevision: z.int().nonnegative(),
  phase: z.enum(["stopping", "switching", "done"]),
  replacesUnfinished: z.boolean().optional(),
  undo: backupFile.optional(),
  liveUndo: backupFile.optional(),
  withoutUndo: z.boolean().optional(),
  unsaved: z.array(oldDatabase).readonly().optional(),
  undoMayLackWrites: z.boolean().optional(),
  firstUndo: backupFile.optional(),
} satisfies Record<keyof Restore, z.ZodType>);

/**
 * Schema of a member's ID or name. Members that were added by hand can have any name and URL, so unusual values become
 * `unknown` instead of being refused.
 */
const word = z
  .string()
  .regex(/^[\w.-]*$/)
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
 * Schema of the record, which marks a machine as part of a cluster, and has what `up` needs while etcd is stopped.
 * Every machine has a copy, so that any computer with the definition and `pki/` can change the cluster.
 */
export const recordSchema = identitySchema.extend({
  /** Version number, which grows with each change. It is 0 if the record was never saved, or is invalid. */
  serial: z.number().nonnegative(),
  /** `etcd.dataDir`; unknown if the serial is 0. */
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
  /** The latest restore. */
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
 * Parses a record, or returns undefined if it has no valid name and ID. If only the rest is invalid, returns an empty
 * record, so that `up` can repair it.
 */
export function parseRecord(text = ""): SshRecord | undefined {
  const value = tryParseJson(text);
  return tryOrUndefined(() => recordSchema.safeParse(value).data ?? emptyRecord(identitySchema.parse(value)));
}

export interface ChosenRecord {
  /** The record without the unconfirmed machines. */
  readonly record: SshRecord;
  readonly unconfirmed: SshRecord["machines"];
}

/**
 * Chooses the latest record that the local copy or a majority confirms, or else the oldest one. A run only acts on a
 * change after it has saved it everywhere, so the previous record is still true after an interruption.
 *
 * @param found the records with the cluster's name, one for each machine
 * @param local this computer's copy; it is the record if all machines are new or empty
 * @param defined the addresses in the definition, and those that are already confirmed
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
  const record = records.findLast(isConfirmed) ?? records[0] ?? known ?? emptyRecord(identity);

  const unconfirmed: ChosenRecord["unconfirmed"] = [];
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
