/** What a user does to the definition. */
import fc from "fast-check";
import { RELEASES } from "./cluster";
import { BAD_SETTING, type Definition } from "./machines";

/** Few enough that the names of former members return. */
const NAMES = Array.from("abcdefghij");
export const QUOTA = "etcd.settings.quotaBackendBytes";

const unusedNames = ({ members }: Definition): string[] => NAMES.filter((name) => !members.includes(name));

export const withSetting = ({ members, settings }: Definition, key: string, value?: string): Definition => {
  const { [key]: _, ...others } = settings;
  return { members, settings: value === undefined ? others : { ...others, [key]: value } };
};

const EDITS = {
  setting: (old, choice) => withSetting(old, "etcd.settings.snapshotCount", String(choice)),
  "bad setting": (old) => withSetting(old, BAD_SETTING, "jwt"),
  quota: (old, choice) => withSetting(old, QUOTA, choice % 4 === 0 ? "512MiB" : "4GiB"),
  release: (old, choice) => withSetting(old, "etcd.release", RELEASES[choice % RELEASES.length]),
  grow: (old, choice) => ({
    ...old,
    members: [...old.members, ...unusedNames(old).slice(0, 1 + (choice % 2))].slice(0, 5),
  }),
  shrink: (old, choice) => {
    const members = old.members.toSpliced(choice % old.members.length, 1 + (choice % 2));
    return members.length === 0 ? old : { ...old, members };
  },
  "new name": (old, choice) => ({
    ...old,
    members: old.members.with(choice % old.members.length, unusedNames(old)[0]!),
  }),
  "new names": (old) => ({ ...old, members: unusedNames(old).slice(0, old.members.length) }),
} satisfies Record<string, (old: Definition, choice: number) => Definition>;

export interface Edit {
  /** `undo` returns to the definition before the last edits. */
  readonly edit: keyof typeof EDITS | "undo";
  readonly choice: number;
}

/** Repeated kinds are more likely. */
export const ALL_EDITS = [...Object.keys(EDITS), "release", "undo", "undo", "undo"] as Edit["edit"][];

export const editOf = (kinds: readonly Edit["edit"][]): fc.Arbitrary<Edit> =>
  fc.record({ edit: fc.constantFrom(...kinds), choice: fc.nat(5) }, { noNullPrototype: true });

/** @param history all definitions so far, the present one last */
export function applyEdits(history: Definition[], edits: readonly Edit[]): Definition {
  const edited = edits.reduce(
    (old, { edit, choice }) => (edit === "undo" ? (history.at(-2) ?? old) : EDITS[edit](old, choice)),
    history.at(-1)!,
  );
  if (edits.length > 0) history.push(edited);
  return edited;
}

export const firstDefinition = (size: number, release: string): Definition => ({
  members: NAMES.slice(0, size),
  settings: { "etcd.release": release },
});

export const formatDefinition = ({ members, settings }: Definition): string =>
  `[${members.join(", ")}] ${Object.entries(settings)
    .map(([key, value]) => `${key.split(".").at(-1)}=${value}`)
    .join(" ")}`;
