/**
 * Data of etcd's v2 API. etcd 3.5 still stores it next to the v3 data, but 3.6 and later exit if they find any:
 * https://etcd.io/docs/v3.6/upgrades/upgrade_3_6/#v2-store
 */
import { compareReleases, minorVersion } from "../cluster/etcd-release";
import { ExternalError } from "../common/errors";
import { joinAnd } from "../common/messages";
import { dataReleaseIn, wantedReleaseIn } from "./releases";
import type { Situation } from "./situation";

/**
 * Runs `etcdutl check v2store` of etcd 3.5 on the data of a member, which may be running. Changes nothing.
 *
 * @returns all its output; undefined if it cannot be run
 */
export type V2StoreCheck = (memberName: string) => Promise<string | undefined>;

/** Whether etcdutl has checked the data. It reads the log from 3.5.32 on, and 3.6 no longer has the check. */
export const hasV2Result = (output: string): boolean =>
  /detected custom|No custom content found in both/.test(output);

/**
 * Checks before an upgrade from 3.5 that there is no v2 data. Members that leave count too, because new ones get a
 * copy of their log.
 *
 * @param check undefined if the target cannot read the members' data
 * @returns notes for the plan
 * @throws {ExternalError} if a member has v2 data
 */
export async function checkV2Data(situation: Situation, check: V2StoreCheck | undefined): Promise<string[]> {
  const [from, to] = [dataReleaseIn(situation), wantedReleaseIn(situation)];
  if (from === undefined || to === undefined || compareReleases(to, "3.6.0") < 0) return [];
  const outputs = new Map<string, string>();
  for (const { name, data, dataRelease = from } of situation.actual)
    if (
      data === "kept" &&
      minorVersion(dataRelease) === "3.5" &&
      situation.listed.some((one) => one.name === name)
    )
      outputs.set(name, (await check?.(name)) ?? "");
  const members = (matches: (output: string) => boolean): string[] =>
    [...outputs].flatMap(([name, output]) => (matches(output) ? name : []));
  const found = members((output) => /detected custom/.test(output));
  const what = `data of the v2 API, which etcd ${to} does not support`;
  if (found.length > 0) {
    const hasKeys = members((output) => /detected custom .*v2store/.test(output)).length > 0;
    throw new ExternalError(`found ${what}, on ${joinAnd(found)}; nothing was changed`, {
      remedy: (hasKeys ? removeKeys : removeRequests)(from),
    });
  }
  const unchecked = members((output) => !hasV2Result(output));
  if (unchecked.length === 0) return [];
  const reason =
    check === undefined
      ? "the disks cannot be read from here"
      : "this needs etcdutl 3.5.32 or a later 3.5 release";
  return [
    `cannot check for ${what}, on ${joinAnd(unchecked)}: ${reason}; if the cluster ever ran etcd 3.4 or the v2 API, first see docs/upgrades.md of cdktf-etcd`,
  ];
}

/**
 * Before 3.4.29, each call of `/health` logs a v2 request. A member replays only the log after its latest Raft
 * snapshot: https://github.com/etcd-io/etcd/issues/21849. If the requests have written keys, the next check finds those.
 */
const removeRequests = (release: string): string =>
  `the log has v2 requests, e.g. from /health of etcd 3.4. To drop them, set etcd.release to ${release} and etcd.settings.snapshotCount to 1, and run \`cdktf-etcd up\`\nthen undo both edits, and run the same command again`;

/** Backups have neither the v2 keys nor the log. */
const removeKeys = (release: string): string =>
  `to DELETE the v2 keys and keep all others, set etcd.release to ${release}, stop the clients, and run \`cdktf-etcd backup take\`, then \`cdktf-etcd restore\`\nthen undo the edit, and run the same command again`;

/** Whether these are the log messages of 3.6 or 3.7 before they exit because of v2 data. */
export const isV2Refusal = (logLines: readonly string[]): boolean =>
  logLines.some((line) =>
    /disallowed custom content in v2store|disallowed v2 WAL|unexpected non-metadata legacy v2 request/.test(
      line,
    ),
  );

/** @param release the release that used the data before */
export const v2RefusalRemedy = (release: string): string =>
  `the data is not lost, but contains data of the v2 API, which only etcd 3.5 supports: set etcd.release to "${release}" again, and run \`cdktf-etcd up\`\nbefore you upgrade, remove the v2 data: see docs/upgrades.md of cdktf-etcd`;
