/** Random edits of `clients`, changes by hand and kills, and the access that each entry means. */
import fc from "fast-check";
import type { ClientDefinition } from "../../../lib/cluster/definition-clients";
import type { HandChange, Request } from "./access-lab";

/** One name begins with the other, and so do their roles. */
const DECLARABLE = ["shop", "shop2"];
/** No definition declares `legacy`. */
export const NAMES = [...DECLARABLE, "legacy"];

const PREFIXES = ["/a/", "/a/b/", "/a*", "/a/*", "/b/", "*"];

/** Several of these begin at the same key as a prefix. An empty end means a single key, and `\0` all following ones. */
const RANGES = [
  ["/a/", "/a0"],
  ["/a/", ""],
  ["/a/", "/a/c"],
  ["/a/", "\0"],
  ["/a/b/", "/a/b0"],
  ["/a/b/", ""],
  ["/a", "/b"],
  ["/b/", "/b0"],
  ["\0", "\0"],
] as const;

/** A key in each part into which the prefixes and ranges divide all keys. */
const KEYS = ["/", "/a-x", "/a/", "/a/a", "/a/b/", "/a/b/c", "/a/d", "/b/x", "z"];

export const REQUESTS: readonly Request[] = [
  ...KEYS.flatMap((key): Request[] => [`read ${key}`, `write ${key}`]),
  "administer",
];

/** The role that marks a declared user. */
export const markOf = (name: string): string => `cdktf-etcd:${name}`;

/** Returns the requests that an entry allows. */
export function allowedBy({ read = [], readWrite = [], root = false }: ClientDefinition = {}): Request[] {
  return REQUESTS.filter((request) => {
    const [verb, key] = request.split(" ");
    const prefixes = verb === "read" ? [...read, ...readWrite] : readWrite;
    return root || prefixes.some((prefix) => key?.startsWith(prefix.replace(/\*$/, "")));
  });
}

/** An edit of the definition. `downgrade` moves the prefixes of an entry from `readWrite` to `read`. */
export type Edit =
  | { readonly kind: "set"; readonly name: string; readonly entry: ClientDefinition }
  | { readonly kind: "delete" | "downgrade"; readonly name: string }
  | { readonly kind: "undo" };

/** What happens before one run, and to it. */
export interface Round {
  readonly byHand?: readonly HandChange[];
  readonly edits?: readonly Edit[];
  /** The number of changes of users and roles after which the run is killed. @default - it is not */
  readonly killAfter?: number | undefined;
}

const record = <T>(model: { [Key in keyof T]: fc.Arbitrary<T[Key]> }): fc.Arbitrary<T> =>
  fc.record<T>(model, { noNullPrototype: true });
const often = <T>(weight: number, arbitrary: fc.Arbitrary<T>) => ({ weight, arbitrary });

const name = fc.constantFrom(...DECLARABLE);
const prefixes = fc.array(fc.constantFrom(...PREFIXES), { maxLength: 2 });
const entry = fc.oneof(
  often(
    7,
    record({ read: prefixes, readWrite: prefixes }).filter((one) => allowedBy(one).length > 0),
  ),
  often(1, fc.constant({ root: true })),
);

const edit: fc.Arbitrary<Edit> = fc.oneof(
  often(5, record({ kind: fc.constant("set" as const), name, entry })),
  often(4, record({ kind: fc.constantFrom("delete" as const, "downgrade" as const), name })),
  often(2, fc.constant({ kind: "undo" as const })),
);

const permission = record({
  type: fc.constantFrom("Readwrite" as const, "Read" as const, "Write" as const),
  range: fc.constantFrom(...RANGES),
});

/** A role that is shared, or has the name of a user. */
const plainRole = fc.constantFrom("shared", ...NAMES);
const user = fc.constantFrom(...NAMES);

/** Each value is one action of an administrator, which may take several requests. */
const action: fc.Arbitrary<HandChange[]> = fc.oneof(
  often(
    4,
    fc.tuple(user, plainRole, permission).map(([user, role, permitted]): HandChange[] => [
      { kind: "permit", role, ...permitted },
      { kind: "grant role", user, role },
    ]),
  ),
  often(
    4,
    fc
      .tuple(name, fc.array(permission, { minLength: 1, maxLength: 3 }))
      .map(([name, all]) => all.map((one): HandChange => ({ kind: "permit", role: markOf(name), ...one }))),
  ),
  often(
    5,
    fc
      .tuple(user, plainRole)
      .chain(([user, role]) =>
        fc.constantFrom<HandChange[]>(
          [{ kind: "delete user", user }],
          [{ kind: "grant role", user, role: "root" }],
          [{ kind: "revoke role", user, role: markOf(user) }],
          [{ kind: "delete role", role: markOf(user) }],
          [{ kind: "delete role", role }],
        ),
      ),
  ),
);

const round: fc.Arbitrary<Round> = record({
  byHand: fc.array(action, { maxLength: 3 }).map((actions) => actions.flat()),
  edits: fc.array(edit, { maxLength: 3 }),
  killAfter: fc.option(fc.integer({ min: 1, max: 7 }), { nil: undefined, freq: 2 }),
});

export const sequences: fc.Arbitrary<Round[]> = fc.noBias(fc.array(round, { minLength: 1, maxLength: 8 }));
