/** Plans a revocation, which must leave the user none of the named access. etcd only revokes exact ranges. */
import { prefixRange } from "../client";
import { commandFor } from "../common/advice";
import { UsageError } from "../common/errors";
import { joinAnd, quoteForShell } from "../common/messages";
import { comparePermissions, type AccessStep } from "./compare";
import { accessWords, rangeWords, textOf } from "./permission-table";
import {
  accessTo,
  distinctRanges,
  hasAccess,
  isSameRange,
  overlap,
  prefixOf,
  without,
  type Permission,
} from "./permissions";
import { formatPrefix } from "../common/prefix";
import { ROOT, type User, type UserState } from "./users";
import { WATCH_MARK } from "./watch-mark";

/** A permission of a role. The role root has none of its own, so it stands for itself. */
interface Source {
  readonly role: string;
  readonly permission?: Permission;
}

/**
 * Returns the steps that take access from a user's own role. All keys stand for each of its permissions.
 *
 * @param named the ranges, which all name the same access
 * @throws {UsageError} if the user would keep some of this access
 */
export function planRevocation(state: UserState, named: readonly Permission[]): AccessStep[] {
  const own = state.ownRole?.permissions ?? [];
  const allKeys = named.find(isAllKeys);
  const ranges = allKeys === undefined ? named : own.filter((permission) => overlap(permission, allKeys));

  const remaining = sourcesOf(state, named).filter(
    ({ role, permission }) => role !== state.name || !ranges.some((range) => isSameRange(range, permission!)),
  );
  if (remaining.length > 0) throw remainingError(state, named, remaining);

  const wanted = distinctRanges(ranges).map((range) => ({
    ...range,
    ...without(accessTo(own, range), named[0]!),
  }));
  return comparePermissions(state.name, { name: state.name, permissions: own }, wanted);
}

const isAllKeys = (permission: Permission): boolean => prefixOf(permission)?.length === 0;

/** Returns everything that gives the user some of the named access. */
export function sourcesOf({ roles }: User, named: readonly Permission[]): Source[] {
  return roles.flatMap(({ name: role, permissions }): Source[] => {
    if (role === ROOT) return [{ role }];
    const overlapping = permissions.filter((held) => named.some((range) => overlap(held, range)));
    return overlapping.map((permission) => ({ role, permission }));
  });
}

function remainingError(
  state: UserState,
  named: readonly Permission[],
  remaining: readonly Source[],
): UsageError {
  const causes = remaining.map(({ role, permission }) => {
    if (permission === undefined) return "the role root";
    const ofRole = role === state.name ? "" : ` in the role ${quoteForShell(role)}`;
    return `${accessWords(permission)} on ${rangeWords(permission)}${ofRole}`;
  });

  const commands = commandsToRemove(state, named);
  const ifFull = "the put records that open watches must end; if it fails, restart all members afterwards";

  return new UsageError(
    `nothing was revoked, because ${quoteForShell(state.name)} would keep access through ${joinAnd(causes)}`,
    {
      remedy: [
        "to remove that too, run the following, then grant again what the user still needs:",
        ...commands.map((command) => `  ${command}`),
        ...(commands.length > 1 ? [ifFull] : []),
        ...narrowingAdvice(state, named),
      ].join("\n"),
    },
  );
}

/** Returns how to remove only the named permission, because a user who has granted a narrower one wants to keep it. */
function narrowingAdvice({ name, ownRole }: UserState, [range, ...others]: readonly Permission[]): string[] {
  const held = accessTo(ownRole?.permissions ?? [], range!);
  const prefix = textArgument(prefixOf(range!));
  // etcdctl would also remove the access that was not named.
  if (!prefix || others.length > 0 || !hasAccess(held) || hasAccess(without(held, range!))) return [];

  const commands = [etcdctlCommand("role revoke-permission --prefix", name, prefix), markCommand()];
  return [
    `to keep that access, and delete only the permission on ${rangeWords(range!)}, run ${joinAnd(commands.map((command) => `\`${command}\``))}`,
  ];
}

/** Returns the command that leaves the mark for open watches, which etcdctl's own changes do not. */
export const markCommand = (): string => etcdctlCommand("put", WATCH_MARK, "must-end");

/** Returns the commands after which the user has none of the named access. */
function commandsToRemove(state: UserState, named: readonly Permission[]): string[] {
  const { canRead, canWrite } = named[0]!;
  const ranges = withOverlappingPrefixes(state, named);
  const revokesAll = ranges.some(isAllKeys);
  const sources = sourcesOf(state, ranges);

  const byHand = sources.flatMap(({ role, permission }) => {
    if (role !== state.name) return etcdctlCommand("user revoke-role", state.name, role);
    if (revokesAll || prefixOf(permission!) !== undefined) return [];
    return etcdctlCommand("role revoke-permission", role, ...rangeArguments(permission!)!);
  });

  // A prefix that was never granted is left out, unless the command would have none.
  const granted = ranges.filter((range) => hasAccess(accessTo(state.ownRole?.permissions ?? [], range)));
  const prefixes = (granted.length > 0 ? granted : ranges).map(
    (range) => `--prefix ${formatPrefix(range.key.toString())}`,
  );
  const options = revokesAll ? ["--all-keys"] : prefixes;
  if (canRead !== canWrite) options.push(canRead ? "--read" : "--write");
  options.push("--revoke");

  const name = quoteForShell(state.name);
  const words = name.startsWith("-") ? [...options, "--", name] : [name, ...options];
  // With the mark, the last command says how to end the open watches.
  const mark = byHand.length > 0 ? [markCommand()] : [];
  return [...mark, ...new Set(byHand), [commandFor("grant"), ...words].join(" ")];
}

/** Widens a revocation to the prefixes of the user's own role that it touches, so that it is not refused again. */
function withOverlappingPrefixes(state: UserState, named: readonly Permission[]): Permission[] {
  const access = { canRead: named[0]!.canRead, canWrite: named[0]!.canWrite };
  const own = sourcesOf(state, named).flatMap(({ role, permission }) =>
    role === state.name ? permission! : [],
  );

  const added = own.flatMap((permission) => {
    if (textArgument(prefixOf(permission)) !== undefined) return { ...permission, ...access };
    // Only `--all-keys` reaches a range that cannot be typed.
    const canType = prefixOf(permission) === undefined && rangeArguments(permission) !== undefined;
    return canType ? [] : { ...prefixRange(""), ...access };
  });

  const ranges = distinctRanges([...named, ...added]);
  return ranges.length === named.length ? ranges : withOverlappingPrefixes(state, ranges);
}

/** Returns the key and the end of a range as arguments for etcdctl; undefined if they cannot be typed. */
function rangeArguments({ key, range_end: end }: Permission): string[] | undefined {
  const words = (end === undefined ? [key] : [key, end]).map(textArgument);
  return words.every((word) => word !== undefined) ? words : undefined;
}

function textArgument(bytes: Buffer | undefined): string | undefined {
  const text = textOf(bytes);
  return text === null || /\p{C}/u.test(text) ? undefined : text;
}

/**
 * Returns an etcdctl command to suggest. Names are quoted and follow `--`, because those of users and roles can contain
 * any character, and can look like options.
 */
export const etcdctlCommand = (subcommand: string, ...names: string[]): string =>
  `${commandFor("etcdctl")} ${subcommand} -- ${names.map(quoteForShell).join(" ")}`;
