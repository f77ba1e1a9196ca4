import { afterAll, beforeAll, expect, test } from "vitest";
import { defaultEtcd } from "../etcd";
import { RawCluster } from "../raw-cluster";
import { WriteLoad } from "./write-load";

let cluster: RawCluster;
let load: WriteLoad;
beforeAll(async () => {
  cluster = await RawCluster.start({ binaries: await defaultEtcd() });
  load = new WriteLoad({ endpoints: cluster.endpoints });
});
afterAll(async () => {
  await load?.stop();
  await cluster?.stop();
});

test("write load: finds all writes after all members crashed, and none after their data was deleted", async () => {
  const restart = async (wipe: boolean): Promise<void> => {
    await Promise.all(cluster.members.map((member) => member.kill()));
    if (wipe) await Promise.all(cluster.members.map((member) => member.wipe()));
    cluster.members.forEach((member) => member.start());
    await Promise.all(cluster.members.map((member) => member.ready()));
    await load.acknowledgedAfter(Date.now());
  };
  await load.acknowledgedAfter(0, 10);
  await restart(false);
  expect(await load.check()).toEqual({ lost: [], problems: [] });
  const before = load.acknowledged;
  await restart(true);
  const { lost, problems } = await load.check();
  expect(lost).toEqual(expect.arrayContaining(before));
  expect(problems[0]).toMatch(/^lost write: \/load\/\S+ is missing, but http:\S+ acknowledged/);
});
