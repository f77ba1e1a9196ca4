/**
 * Random edits of `clients`, changes by hand and kills, with real etcd. The properties are in `support/history.ts`. To
 * try other sequences, run `npm run drills -- random-clients`.
 */
import { expect, test } from "vitest";
import { useProject } from "../support/use-project";
import { playRandom, startPlayer } from "./support/random-clients";
import { markOf, type Round } from "./support/sequences";

/** Fixed, so that CI does not fail by chance. */
const SEED = 134;

useProject();

test("clients: random edits, changes by hand and kills deny no remaining access, and end as declared", async () => {
  const covered = await playRandom(SEED, 12);
  const events = ["create", "recreate", "take", "grant", "revoke", "delete", "kill", "lost reading"];
  expect(
    events.filter((event) => !covered.has(event)),
    "never happened",
  ).toEqual([]);
});

test("clients: a downgrade keeps the read access at each kill, even beside a key at the start of the prefix", async () => {
  const { play } = await startPlayer();
  const role = markOf("shop");
  const first: Round = { edits: [{ kind: "set", name: "shop", entry: { read: ["/b/"] } }] };
  const downgrade: Round = {
    // etcd replaces a permission in place only if it is the first one at its key.
    byHand: [
      { kind: "permit", role, type: "Write", range: ["/a/", ""] },
      { kind: "permit", role, type: "Readwrite", range: ["/a/", "/a0"] },
    ],
    edits: [{ kind: "set", name: "shop", entry: { read: ["/a/", "/b/"] } }],
  };

  await play([first, downgrade]);
  // Three changes give the user a temporary role. The fourth revokes the permission of its own role.
  await play([first, { ...downgrade, killAfter: 1 }, { killAfter: 4 }]);
  await play([first, { ...downgrade, killAfter: 3 }, { edits: [{ kind: "delete", name: "shop" }] }]);
  await play([first, { ...downgrade, killAfter: 4 }, { edits: [{ kind: "undo" }] }]);
});
