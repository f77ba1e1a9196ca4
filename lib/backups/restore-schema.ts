/** Validates the record of a restore, which every target stores outside of etcd. */
import * as z from "zod";
import { memberAddress } from "../cluster/addresses";
import { MEMBER_NAME } from "../cluster/definition";
import { ExternalError } from "../common/errors";
import { BACKUP_KINDS, backupName, parseBackupName, type Restore } from "./backup";

const backupFile = z.string().refine((name) => parseBackupName(name) !== undefined);
const count = z.int().nonnegative();

const backup = z
  .object({
    id: z.string(),
    sizeBytes: count,
    kind: z.enum(BACKUP_KINDS),
    time: z.iso.datetime(),
    member: z.string(),
    revision: count,
    keys: count,
    release: z.string(),
  })
  .refine((facts) => parseBackupName(backupName(facts)) !== undefined);

const oldDatabase = z.object({
  member: z.string().regex(MEMBER_NAME),
  address: memberAddress.optional(),
  revision: count.optional(),
});

/** Its strings are tightly restricted, because they end up in paths, shell commands and messages. */
export const restoreSchema = z.object({
  backup,
  token: z.string().regex(/^\w[\w-]{0,63}$/),
  members: z.hex(),
  revision: count,
  bumpRevision: count,
  phase: z.enum(["stopping", "switching", "done"]),
  isCanceled: z.boolean().optional(),
  time: z.iso.datetime().optional(),
  lastFinished: backupFile.optional(),
  withUsers: z.boolean().optional(),
  keepsUsers: z.boolean().optional(),
  usersIn: backupFile.optional(),
  replacesUsers: z.boolean().optional(),
  keepsAuth: z.boolean().optional(),
  enablesAuth: z.boolean().optional(),
  replacesUnfinished: z.boolean().optional(),
  undo: backupFile.optional(),
  liveUndo: backupFile.optional(),
  withoutUndo: z.boolean().optional(),
  unsaved: z.array(oldDatabase).readonly().optional(),
  undoMayLackWrites: z.boolean().optional(),
  firstUndo: backupFile.optional(),
} satisfies Record<keyof Restore, z.ZodType>);

export const DELETE_RECORD = "delete it; if the last restore was not finished, then run it again";

/**
 * @param origin the file or URL of the record
 * @throws {ExternalError} if the record is invalid
 */
export function parseRestore(value: unknown, origin: string): Restore {
  const { data, error } = restoreSchema.safeParse(value);
  if (data !== undefined) return data;

  const [field] = error.issues[0]!.path;
  const detail = field === undefined ? "" : `: ${String(field)} is missing or wrong`;
  throw new ExternalError(`${origin} is not the record of a restore${detail}`, { remedy: DELETE_RECORD });
}
