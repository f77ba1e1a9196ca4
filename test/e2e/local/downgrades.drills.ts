/** Changes the release of a cluster while an application writes. Each `up` is killed halfway, and then run again. */
import { afterAll, beforeAll, describe, test } from "vitest";
import { RELEASES } from "../../support/etcd";
import { stopAfterFailure } from "../../support/stop-after-failure";
import { LONG_MS, SLOW_MS } from "../../support/timeouts";
import { ChangingCluster, type Definition } from "./support/changing-cluster";

const [V3_5, V3_6, V3_7] = RELEASES;

let cluster: ChangingCluster;
beforeAll(async () => {
  cluster = await ChangingCluster.start({ members: 3, release: V3_6 });
}, SLOW_MS);
afterAll(() => cluster?.dispose(), SLOW_MS);

describe("up", { timeout: LONG_MS }, () => {
  stopAfterFailure();

  test("etcd 3.6 → 3.5, and back halfway: no acknowledged write is lost", () =>
    cluster.change({ members: 3, release: V3_5 }, { members: 3, release: V3_6 }));

  test.each<[string, Definition]>([
    ["etcd 3.6 → 3.7", { members: 3, release: V3_7 }],
    ["etcd 3.7 → 3.6", { members: 3, release: V3_6 }],
    ["etcd 3.6 → 3.5", { members: 3, release: V3_5 }],
    ["3 → 5 members with etcd 3.5", { members: 5, release: V3_5 }],
    ["etcd 3.5 → 3.6", { members: 5, release: V3_6 }],
  ])("%s: no acknowledged write is lost", (_title, definition) => cluster.change(definition));
});
