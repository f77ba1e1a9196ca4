/** The cases that need no data. test/machines/ssh-upgrades.drills.ts follows the advice for real v2 data. */
import { expect, test } from "vitest";
import { unaskedMember, type Situation } from "../../lib/changes/situation";
import { checkV2Data } from "../../lib/changes/v2-data";

const PEER_URL = "https://10.0.0.1:2380";

const change = (from: string, to: string): Situation => ({
  wanted: [{ name: "a", peerUrl: PEER_URL, settings: { "etcd.release": to } }],
  actual: [{ name: "a", isRunning: true, data: "kept", settings: {}, dataRelease: from }],
  listed: [unaskedMember("a", PEER_URL)],
  hasQuorum: true,
  learners: [],
});

test("checkV2Data: adds a note to an upgrade from 3.5 if the target cannot read the data", async () => {
  expect(await checkV2Data(change("3.5.36", "3.6.17"), undefined)).toEqual([
    expect.stringMatching(/^cannot check for data of the v2 API.* on a: the disks cannot be read from here/),
  ]);
});

test.each([
  ["3.5.32", "3.5.36"],
  ["3.6.17", "3.5.36"],
  ["3.6.17", "3.7.4"],
])("checkV2Data: has nothing to check from %s to %s", async (from, to) => {
  expect(await checkV2Data(change(from, to), undefined)).toEqual([]);
});
