/** What must hold after each step. */
import { expect } from "vitest";
import type { TestEtcd } from "../../../support/etcd";
import { WriteLoad } from "../../../support/load/write-load";
import type { AcknowledgedWrite } from "../../../support/load/write-program";
import { endpointOf, nameOf, type ObservingDriver } from "./members";
import { SETTINGS, type Definition, type Setting } from "./steps";

/** Only a restore raises the revision by this much between two writes. */
const RESTORE_JUMP = 100_000;
const FIND_MEMBERS_MS = 500;

interface MemberList {
  readonly members: readonly { readonly name?: string; readonly isLearner?: boolean }[];
}

type Statuses = [{ readonly Status: { version: string; downgradeInfo?: { enabled?: boolean } } }];

/** @returns how the cluster differs from the definition, or undefined if it matches and all members serve */
export async function findDifference(
  driver: ObservingDriver,
  definition: Definition,
  releases: readonly TestEtcd[],
): Promise<string | undefined> {
  const list = (names: readonly string[]): string => `[${names.toSorted().join(", ")}]`;
  const defined = list(definition.members.map((member) => driver.nameOf(member)));
  const members = await driver.runningMembers();
  const running = list(members.map(nameOf));
  if (running !== defined) return `${running} run instead of ${defined}`;
  for (const member of members) {
    const name = nameOf(member);
    const etcdctl = async <Response>(...args: readonly string[]): Promise<Response | undefined> => {
      const { caFile, certFile, keyFile } = driver.tls;
      const { code, stdout } = await driver.start([
        releases.at(-1)!.etcdctl,
        ...[
          `--endpoints=${endpointOf(member)}`,
          `--cacert=${caFile}`,
          `--cert=${certFile}`,
          `--key=${keyFile}`,
        ],
        ...["--dial-timeout=20s", "--command-timeout=20s", "--write-out=json", ...args],
      ]).result;
      return code === 0 ? (JSON.parse(stdout) as Response) : undefined;
    };
    const listed = (await etcdctl<MemberList>("member", "list"))?.members;
    const status = (await etcdctl<Statuses>("endpoint", "status"))?.[0].Status;
    if (listed === undefined || status === undefined) return `${name} does not serve`;
    const voters = list(listed.map((one) => (one.isLearner ? "a learner" : (one.name ?? "unstarted"))));
    if (voters !== defined) return `${name} lists ${voters} instead of ${defined}`;
    if (status.version !== releases[definition.release]!.release)
      return `${name} runs etcd ${status.version}`;
    if (status.downgradeInfo?.enabled) return `${name} has a downgrade enabled`;
    for (const [key, { variable }] of Object.entries(SETTINGS))
      if (member.env[variable] !== String(definition.settings[key as Setting]))
        return `${name} runs with ${variable}=${member.env[variable]}`;
  }
  return undefined;
}

/** A write load that follows the members, and knows which of its writes a restore may discard. */
export class Writes {
  /** The writes that the cluster must have, as of the last check. */
  expected: readonly AcknowledgedWrite[] = [];
  private readonly load: WriteLoad;
  private readonly timer: NodeJS.Timeout;
  private checked = 0;
  private revision = 0;

  constructor(private readonly driver: ObservingDriver) {
    const { tls, wrap } = driver;
    this.load = new WriteLoad({ endpoints: driver.possibleEndpoints(), tls, wrap });
    this.timer = setInterval(() => {
      const endpoints = driver.possibleEndpoints();
      if (endpoints.length > 0) this.load.setEndpoints(endpoints);
    }, FIND_MEMBERS_MS).unref();
  }

  /**
   * Checks that the cluster accepts writes, that each member has all earlier ones, and that no revision went back.
   *
   * @param restored the writes in the backup that this step may have restored
   * @returns the writes that the cluster had before the restore, if there was one
   */
  async check(restored?: readonly AcknowledgedWrite[]): Promise<readonly AcknowledgedWrite[] | undefined> {
    await this.load.acknowledgedAfter(Date.now(), 2);
    const all = this.load.acknowledged;
    const added = all.slice(this.checked);
    this.checked = all.length;
    for (const { key, revision, sentMs } of added) {
      // Writes overlap, so only those that had ended before this one began must have lower revisions.
      const earlier = all.find((other) => other.atMs < sentMs && other.revision >= revision);
      expect(earlier, `lost write: the revision went back to ${revision} for ${key}`).toBeUndefined();
    }
    let [expected, replaced] = [[...this.expected], undefined as AcknowledgedWrite[] | undefined];
    for (const write of added.toSorted((a, b) => a.revision - b.revision)) {
      if (restored !== undefined && write.revision > this.revision + RESTORE_JUMP)
        [replaced, expected] = [expected, [...restored]];
      expected.push(write);
      this.revision = Math.max(this.revision, write.revision);
    }
    this.expected = expected;
    this.load.setEndpoints((await this.driver.runningMembers()).map(endpointOf));
    expect((await this.load.check(expected)).problems).toEqual([]);
    return replaced;
  }

  stop(): Promise<void> {
    clearInterval(this.timer);
    return this.load.stop();
  }
}
