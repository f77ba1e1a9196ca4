/** Dates and durations, as messages show them. */

/** One day in milliseconds. */
export const DAY_MS = 24 * 60 * 60 * 1000;

/** Formats the day in UTC: `2026-11-24`. */
export const formatDay = (date: Date): string => date.toISOString().slice(0, 10);

/** Formats a date or an ISO time as `2026-11-24 02:31:00 UTC`, which `--at` accepts. */
export const formatTime = (time: Date | string): string =>
  `${new Date(time).toISOString().slice(0, 19).replace("T", " ")} UTC`;

const durationUnits = [
  { name: "d", ms: DAY_MS },
  { name: "h", ms: 3_600_000 },
  { name: "min", ms: 60_000 },
  { name: "s", ms: 1000 },
] as const;

/** Formats a duration in its two largest units: `2 d 3 h`, `45 s`. */
export function humanizeDuration(ms: number): string {
  const first = durationUnits.findIndex((unit) => ms >= unit.ms);
  if (first === -1) return `${Math.round(ms)} ms`;
  let left = ms;
  const parts = durationUnits.slice(first, first + 2).map(({ name, ms: unitMs }) => {
    const count = Math.floor(left / unitMs);
    left -= count * unitMs;
    return { count, name };
  });
  return parts
    .filter(({ count }) => count > 0)
    .map(({ count, name }) => `${count} ${name}`)
    .join(" ");
}
