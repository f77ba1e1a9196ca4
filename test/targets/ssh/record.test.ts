import { randomUUID } from "node:crypto";
import { describe, expect, test } from "vitest";
import { parseBackupName } from "../../../lib/backups/backup";
import { chooseRecord, parseRecord, type SshRecord } from "../../../lib/targets/ssh/record";

const address = (number: number): string => `192.0.2.${number}`;
const ID = randomUUID();
const BACKUP = "20261225T140500Z_r3214_k120_v3.6.14_etcd1.db.gz";
const RESTORE = {
  backup: { ...parseBackupName(BACKUP), id: BACKUP, sizeBytes: 9 },
  token: "prod-0123",
  members: "0a",
  revision: 9000,
  bumpRevision: 1,
  phase: "switching",
};

function record(serial: number, numbers: readonly number[], changes: object = {}): SshRecord {
  const machines = numbers.map((number) => ({ name: `etcd${number}`, address: address(number) }));
  return parseRecord(JSON.stringify({ name: "prod", id: ID, serial, machines, members: [], ...changes }))!;
}

const [ONE, TWO, THREE] = [record(5, [1]), record(5, [1, 2]), record(5, [1, 2, 3])];
const FORGED = record(99, [1, 2, 3, 9]);
const GROWN = record(6, [1, 2, 3, 4]);
const OLD = record(4, [1, 2, 3, 4]);

describe("record", () => {
  test.each<[string, SshRecord[], SshRecord | undefined, number[], SshRecord]>([
    ["outvotes a high serial", [FORGED, THREE, THREE], undefined, [1, 2, 3], THREE],
    ["outvotes a low serial", [record(1, [9]), THREE, THREE], undefined, [1, 2, 3], THREE],
    ["outvotes a different ID", [{ ...FORGED, id: randomUUID() }, THREE, THREE], undefined, [1], THREE],
    ["outvotes a stale local copy", [OLD, THREE, THREE], OLD, [1, 2, 3], THREE],
    ["uses the older one of two", [FORGED, TWO], undefined, [1, 2], TWO],
    ["lets the local copy decide between two", [record(1, [9]), TWO], TWO, [1, 2], TWO],
    ["does not let a single member add a machine", [record(5, [1, 9])], ONE, [1], ONE],
    [
      "does not let a single member add a machine in a new checkout",
      [record(5, [1, 9])],
      undefined,
      [1],
      ONE,
    ],
    ["keeps a machine that two members name", [THREE, THREE], undefined, [1, 2], THREE],
    ["keeps machines that the local copy names", [THREE], record(4, [1, 2, 3]), [1], THREE],
    ["continues a change that only the local copy confirms", [GROWN, THREE, THREE], GROWN, [1], GROWN],
    ["uses the local copy if all machines are empty", [], THREE, [7], THREE],
    ["uses the local copy instead of an invalid record", [record(9, [], { members: 1 })], ONE, [1], ONE],
    [
      "does not let a member redirect a former machine",
      [record(5, [], { machines: [ONE.machines[0], { ...TWO.machines[1], sshHost: "evil" }] })],
      TWO,
      [1],
      TWO,
    ],
  ])("chooseRecord: %s", (_title, found, local, defined, expected) => {
    expect(chooseRecord(found, local, defined.map(address))?.record).toEqual(expected);
  });

  test("parseRecord: accepts a restore without the optional fields, as earlier releases wrote it", () => {
    expect(record(5, [1], { restore: RESTORE }).restore).toMatchObject(RESTORE);
  });

  test("parseRecord: keeps what a restore has decided about the users and about a repetition", () => {
    const restore = {
      ...RESTORE,
      isCanceled: true,
      time: "2026-12-25T14:06:00.000Z",
      lastFinished: BACKUP,
      withUsers: false,
      keepsUsers: true,
      usersIn: `before-restore_${BACKUP}`,
      replacesUsers: false,
      keepsAuth: true,
      enablesAuth: true,
    };
    expect(record(5, [1], { restore }).restore).toMatchObject(restore);
  });

  test.each([
    { token: "../x" },
    { undo: `${BACKUP}; id` },
    { firstUndo: "$(id)" },
    { backup: { id: "../../etc/shadow", sizeBytes: 1 } },
    { backup: { ...RESTORE.backup, member: "$(id)" } },
    { backup: { ...RESTORE.backup, release: "3.6; id" } },
    { backup: null },
    { revision: "1; id" },
    { phase: "x" },
    { time: "yesterday" },
    { lastFinished: "$(id)" },
    { usersIn: "../../etc/shadow" },
    { keepsUsers: "no" },
  ])("parseRecord: keeps only the name and the ID if the restore has %j", (change) => {
    expect(record(5, [1], { restore: { ...RESTORE, ...change } })).toEqual(record(0, []));
  });

  test.each([{ name: "x`id`" }, { id: "../x" }])("parseRecord: rejects %j", (change) => {
    expect(record(5, [1], change)).toBeUndefined();
  });

  test("parseRecord: replaces shell text in the member list", () => {
    const members = [
      { id: "`id`", name: "$(id)", peerUrls: ["http://a/$(id)"], clientUrls: [], isLearner: false },
    ];
    expect(JSON.stringify(record(5, [1], { members }).members)).not.toMatch(/[`$]/);
  });
});
