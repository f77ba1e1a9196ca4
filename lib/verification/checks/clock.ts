import { pause, settle, type Endpoint } from "../../client";
import {
  checkEachByMetrics,
  passed,
  skipped,
  warned,
  type Check,
  type CheckContext,
  type Finding,
} from "../check";
import { httpGet, type ClockReading } from "../probes/member-http";

/** etcd's own limit for the warning "prober found high clock drift": etcdserver/api/rafthttp/probing_status.go */
const MAX_BETWEEN_MEMBERS_MS = 1000;
/** New certificates are valid from one minute before they are issued. A machine further behind rejects them. */
const MAX_TO_THIS_MACHINE_MS = 60_000;

/** If the readings of two clocks overlap less than this, the clocks may differ. */
const ENOUGH_OVERLAP_MS = 250;
/** With less time left, the clocks are not read again. */
const NO_TIME_MS = 800;
const READINGS = 3;
/** Each reading is in another quarter of the second. */
const READING_INTERVAL_MS = 250;

export interface MemberClock {
  readonly endpoint: Endpoint;
  readonly reading: ClockReading;
}

/**
 * Clock skew is only a warning, because Raft and leases use the monotonic clock. It affects certificates, JWT tokens
 * and the comparison of logs.
 */
export const clock: Check = {
  id: "clock",
  title: "clock skew",
  run: async (context) => {
    const members: MemberClock[] = [];
    const withoutClock = await checkEachByMetrics(context, (member) => {
      const reading = member.measured.clock;
      if (reading === undefined) return skipped("does not report its time");
      members.push({ endpoint: member.endpoint, reading });
      return [];
    });
    if (members.length === 0) return withoutClock;
    const precise = needsMoreReadings(members) ? await readAgain(context, members) : members;
    return [...withoutClock, ...checkClocks(precise, ownClockReading())];
  },
};

/** HTTP dates have whole seconds, so one reading may not be precise enough. */
export function needsMoreReadings(members: readonly MemberClock[]): boolean {
  const { first, last } = extremes(members);
  return first !== last && aheadMs(last.reading, first.reading) > -ENOUGH_OVERLAP_MS;
}

async function readAgain(
  context: CheckContext,
  members: readonly MemberClock[],
): Promise<readonly MemberClock[]> {
  const budgetMs = context.budgetMs();
  if (budgetMs <= NO_TIME_MS) return members;
  const until = performance.now() + budgetMs;
  return Promise.all(
    members.map(async ({ endpoint, reading }) => {
      let known = reading;
      for (
        let count = 0;
        count < READINGS && (await pause(READING_INTERVAL_MS, context.signal));
        count += 1
      ) {
        const leftMs = until - performance.now();
        if (leftMs < READING_INTERVAL_MS) break;
        const answer = await settle(httpGet(endpoint, "/version", context.tls, leftMs));
        if (answer.ok && answer.value.clock !== undefined) known = combineReadings(known, answer.value.clock);
      }
      return { endpoint, reading: known };
    }),
  );
}

/** @param members at least one */
export function checkClocks(members: readonly MemberClock[], own: ClockReading): Finding[] {
  const { first, middle, last } = extremes(members);
  if (aheadMs(last.reading, first.reading) > MAX_BETWEEN_MEMBERS_MS) {
    const far = members.filter(({ reading }) => offMs(reading, middle.reading) > MAX_BETWEEN_MEMBERS_MS);
    return (far.length > 0 ? far : [last]).map((member) => {
      const other = far.length > 0 ? middle : first;
      const reason = `its clock is ${difference(member.reading, other.reading)} ${other.endpoint.label}'s`;
      return warned(reason, remedy, member.endpoint);
    });
  }
  if (members.every(({ reading }) => offMs(reading, own) > MAX_TO_THIS_MACHINE_MS)) {
    const reason = `the members' clocks agree, but are ${difference(middle.reading, own)} this machine's`;
    return [warned(reason, ownRemedy)];
  }
  const readings = members.map(({ reading }) => reading);
  const apartMs =
    Math.max(...readings.map(({ latestMs }) => latestMs)) -
    Math.min(...readings.map(({ earliestMs }) => earliestMs));
  return [
    passed(
      members.length === 1
        ? `within ${seconds(Math.max(...bounds(middle.reading, own).map(Math.abs)))} of this machine's`
        : `at most ${seconds(apartMs)} apart`,
    ),
  ];
}

const remedy =
  "Synchronize the clocks with chrony or systemd-timesyncd. Otherwise, some members may reject certificates and JWT tokens.";
const ownRemedy =
  "Check this machine's clock. If it is ahead, the members reject new certificates that are issued here, because they are not valid yet.";

/** The slowest clock, the median and the fastest clock. */
function extremes(members: readonly MemberClock[]): Record<"first" | "middle" | "last", MemberClock> {
  const sortedBy = (of: (reading: ClockReading) => number): MemberClock[] =>
    [...members].sort((a, b) => of(a.reading) - of(b.reading));
  const [first] = sortedBy(({ latestMs }) => latestMs);
  const byCentre = sortedBy(({ earliestMs, latestMs }) => earliestMs + latestMs);
  const middle = byCentre[Math.floor((byCentre.length - 1) / 2)];
  const last = sortedBy(({ earliestMs }) => earliestMs).at(-1);
  if (first === undefined || middle === undefined || last === undefined) throw new Error("no clocks");
  return { first, middle, last };
}

/** The minimum difference between two clocks. */
const offMs = (clock: ClockReading, other: ClockReading): number =>
  Math.max(aheadMs(clock, other), aheadMs(other, clock));

/** The minimum and maximum by which one clock is ahead of another. */
const bounds = (clock: ClockReading, other: ClockReading): [number, number] => [
  aheadMs(clock, other),
  clock.latestMs - other.earliestMs,
];

/** `2.3 to 2.6 s ahead of`, `75.0 to 76.0 s behind` */
function difference(clock: ClockReading, other: ClockReading): string {
  const isAhead = aheadMs(clock, other) > 0;
  const [least, most] = isAhead ? bounds(clock, other) : bounds(other, clock);
  return `${(least / 1000).toFixed(1)} to ${seconds(most)} ${isAhead ? "ahead of" : "behind"}`;
}

const seconds = (ms: number): string => `${(ms / 1000).toFixed(1)} s`;

/** This machine's own clock. */
function ownClockReading(): ClockReading {
  const offsetMs = Date.now() - performance.now();
  return { earliestMs: offsetMs, latestMs: offsetMs };
}

/** Combines two readings of one clock; only uses the later one if the clock was set in between. */
export function combineReadings(earlier: ClockReading, later: ClockReading): ClockReading {
  const earliestMs = Math.max(earlier.earliestMs, later.earliestMs);
  const latestMs = Math.min(earlier.latestMs, later.latestMs);
  return earliestMs <= latestMs ? { earliestMs, latestMs } : later;
}

/** The minimum by which one clock is ahead of another; negative if it may not be ahead. */
export function aheadMs(clock: ClockReading, other: ClockReading): number {
  return clock.earliestMs - other.latestMs;
}
