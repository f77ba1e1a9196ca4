import {
  checkEachByMetrics,
  passed,
  skipped,
  warned,
  type Check,
  type CheckContext,
  type Finding,
  type Measured,
} from "../check";
import type { ClusterExpectation } from "../options";
import type { ListedMember } from "../probes/member-status";
import { processAgeMs, type Histogram } from "../probes/metrics";

const METRIC = "etcd_network_peer_round_trip_time_seconds";

/** etcd's defaults: https://etcd.io/docs/v3.5/tuning/#time-parameters */
const DEFAULT_HEARTBEAT_MS = 100;
const DEFAULT_ELECTION_MS = 1000;
/** "Normally around 0.5-1.5x the round-trip time": https://etcd.io/docs/v3.5/tuning/#time-parameters */
const LEAST_HEARTBEAT_PER_ROUND_TRIP = 0.5;
/** "Election timeouts must be at least 10 times the round-trip time": same place. */
const LEAST_ELECTION_PER_ROUND_TRIP = 10;

/**
 * etcd does not record single round trips. Two probers record a moving average that starts at 0, first after 5 s and
 * then every 30 s (etcdserver/api/rafthttp/probing_status.go, https://github.com/xiang90/probing). After a minute there
 * are six samples, and the average has reached 88% of the real value.
 */
const MIN_OBSERVATIONS = 6;
/** After this, a member without measurements is reported. */
const MEASURED_AFTER_MS = 5 * 60_000;

export const roundTrip: Check = {
  id: "round-trip",
  title: "round-trip time between members",
  run: (context) => checkEachByMetrics(context, (member) => check(context, member)),
};

async function check(context: CheckContext, { endpoint, measured }: Measured): Promise<Finding> {
  const facts = await context.facts;
  const own = facts.find((fact) => fact.endpoint === endpoint)?.memberList;
  const peers = own?.ok === true ? own.value : [];
  const longest = longestRoundTrip(measured.histogramsBy(METRIC, "To"), peers);
  return longest === undefined
    ? notMeasured(peers, processAgeMs(measured))
    : checkRoundTrip(longest, context.expectation);
}

/** @param ageMs how long the member has been running, if it reports that */
export function notMeasured(peers: readonly ListedMember[], ageMs = Infinity): Finding {
  if (peers.length === 1) return passed("has no peers");
  return ageMs < MEASURED_AFTER_MS ? passed("not measured yet") : skipped("not reported by the member");
}

interface RoundTrip {
  /** The other member's name, or its ID. */
  readonly to: string;
  readonly ms: number;
  readonly observations: number;
}

/** The longest typical round trip to a peer. etcd's advice uses "the maximum of average round-trip time". */
export function longestRoundTrip(
  histograms: ReadonlyMap<string, Histogram>,
  members: readonly ListedMember[],
): RoundTrip | undefined {
  const all = [...histograms].flatMap(([id, histogram]): RoundTrip[] => {
    const member = members.find((candidate) => candidate.id === id);
    // The metrics still contain removed members.
    if (members.length > 0 && member === undefined) return [];
    if (histogram.count < MIN_OBSERVATIONS) return [];
    const to = member === undefined || member.name === "" ? id : member.name;
    return [{ to, ms: typicalMs(histogram), observations: histogram.count }];
  });
  return all.sort((a, b) => b.ms - a.ms)[0];
}

/**
 * The lower of the average and the median. A single stall raises the average for hours, and the median is imprecise
 * because of the buckets.
 */
function typicalMs(histogram: Histogram): number {
  return Math.min(histogram.mean ?? 0, histogram.quantile(0.5) ?? 0) * 1000;
}

type Timing = Pick<ClusterExpectation, "heartbeatIntervalMs" | "electionTimeoutMs">;

/** @param timing `undefined` if the settings of the members are unknown: etcd does not report them */
export function checkRoundTrip({ to, ms, observations }: RoundTrip, timing: Timing | undefined): Finding {
  const heartbeatMs = timing?.heartbeatIntervalMs ?? DEFAULT_HEARTBEAT_MS;
  const electionMs = timing?.electionTimeoutMs ?? DEFAULT_ELECTION_MS;
  const seen = `${ms.toFixed(ms < 10 ? 1 : 0)} ms to ${to} (${observations} samples)`;
  const settings = `--heartbeat-interval=${heartbeatMs} and --election-timeout=${electionMs}`;
  const fits =
    heartbeatMs >= LEAST_HEARTBEAT_PER_ROUND_TRIP * ms && electionMs >= LEAST_ELECTION_PER_ROUND_TRIP * ms;
  if (fits) return passed(`at most ${seen}`);
  if (timing === undefined) {
    return skipped(
      `${seen} is too long for etcd's defaults (${settings}), but the settings of the member are unknown`,
    );
  }
  return warned(
    `${seen} is too long for ${settings}`,
    "On all members, set --heartbeat-interval to the longest round-trip time and --election-timeout to ten times as much, or move the members closer together: https://etcd.io/docs/v3.5/tuning/",
  );
}
