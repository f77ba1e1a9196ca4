import { test } from "vitest";
import { etcdOfRelease, RELEASES } from "../support/etcd";
import { LONG_MS } from "../support/timeouts";
import { checkStoredKeys } from "./support/stored-keys";

test.for(RELEASES)(
  "keysBelow: finds the keys and values that etcd %s has",
  { timeout: LONG_MS },
  async (release) => {
    await checkStoredKeys(await etcdOfRelease(release), 40);
  },
);
