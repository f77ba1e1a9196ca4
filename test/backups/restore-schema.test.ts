import { describe, expect, test } from "vitest";
import { parseBackupName, type Restore } from "../../lib/backups/backup";
import { parseRestore } from "../../lib/backups/restore-schema";

const NAME = "20261225T140500Z_r3214_k120_v3.6.14_etcd-0.db.gz";
const UNDO = `before-restore_${NAME}`;

/** The fields that every release has written. */
const RECORD: Restore = {
  backup: { ...parseBackupName(NAME)!, id: NAME, sizeBytes: 9 },
  token: "prod-0123456789ab",
  members: "0a",
  revision: 9000,
  bumpRevision: 5786,
  phase: "switching",
};

describe("parseRestore", () => {
  test("keeps every field", () => {
    const record: Required<Restore> = {
      ...RECORD,
      isCanceled: false,
      time: "2026-12-25T14:06:00Z",
      lastFinished: NAME,
      withUsers: false,
      keepsUsers: true,
      usersIn: UNDO,
      replacesUsers: false,
      keepsAuth: true,
      enablesAuth: true,
      replacesUnfinished: true,
      undo: UNDO,
      liveUndo: UNDO,
      withoutUndo: false,
      unsaved: [{ member: "etcd-0", address: "192.0.2.1", revision: 3215 }, { member: "etcd-1" }],
      undoMayLackWrites: false,
      firstUndo: UNDO,
    };
    expect(parseRestore(record, "restore.json")).toEqual(record);
  });

  test.each([NAME, `.cdktf-etcd/prod.backups/${NAME}`, "backups/hourly.db.gz"])(
    "accepts a record without the optional fields, whose backup has the ID %s",
    (id) => {
      const record = { ...RECORD, backup: { ...RECORD.backup, id } };
      expect(parseRestore(record, "restore.json")).toEqual(record);
    },
  );

  test.each([
    { backup: { ...RECORD.backup, member: "x; evil" } },
    { backup: { ...RECORD.backup, time: "evil" } },
    { token: "../evil" },
    { phase: undefined },
    { revision: -1 },
    { undo: `${UNDO}; evil` },
    { unsaved: [{ member: "../evil" }] },
  ])("names the field, but not its value: %j", (change) => {
    expect(() => parseRestore({ ...RECORD, ...change }, "restore.json")).toThrow(
      new RegExp(
        `^restore.json is not the record of a restore: ${Object.keys(change)[0]} is missing or wrong$`,
      ),
    );
  });

  test.each([[null], [[]], ["text"]])("rejects %j", (value) => {
    expect(() => parseRestore(value, "restore.json")).toThrow(
      /^restore.json is not the record of a restore$/,
    );
  });
});
