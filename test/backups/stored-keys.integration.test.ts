/** A few cases of the property. stored-keys.drills.ts has more, and all releases. */
import { test } from "vitest";
import { defaultEtcd } from "../support/etcd";
import { checkStoredKeys } from "./support/stored-keys";

test("keysBelow: finds the keys and values that etcd has", async () => {
  await checkStoredKeys(await defaultEtcd(), 2);
});
