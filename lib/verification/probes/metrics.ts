import { EndpointProblem, type Endpoint, type TlsOptions } from "../../client";
import { groupBy } from "../group-by";
import { httpGet, type ClockReading } from "./member-http";

type Labels = Readonly<Record<string, string>>;

interface Sample {
  readonly name: string;
  readonly labels: Labels;
  readonly value: number;
}

/**
 * The metrics of a member: https://etcd.io/docs/v3.5/metrics/
 *
 * Only requested metrics are parsed, because the text has about 150 kB for each of up to hundreds of members.
 */
export class Metrics {
  private readonly text: string;

  /** @param clock the member's clock, from the same response */
  constructor(
    text: string,
    readonly clock?: ClockReading | undefined,
  ) {
    this.text = `\n${text}`;
  }

  /**
   * The value of the first counter or gauge with these labels; `undefined` if this release does not have it.
   */
  value(name: string, labels: Labels = {}): number | undefined {
    return this.family(name).find((sample) => has(sample.labels, labels))?.value;
  }

  /** `undefined` if this release does not have it. */
  histogram(name: string): Histogram | undefined {
    return histogramOf(name, this.family(name));
  }

  /** One histogram for each value of a label; empty if there is none. */
  histogramsBy(name: string, label: string): Map<string, Histogram> {
    const groups = groupBy(this.family(name), ({ labels }) => labels[label] ?? "");
    return new Map(
      [...groups].flatMap(([key, samples]) => {
        const histogram = histogramOf(name, samples);
        return histogram === undefined ? [] : [[key, histogram]];
      }),
    );
  }

  /**
   * All samples of one metric. They follow its type, and the next metric begins with a comment:
   * https://prometheus.io/docs/instrumenting/exposition_formats/#grouping-and-sorting
   */
  private family(name: string): Sample[] {
    const type = this.text.indexOf(`\n# TYPE ${name} `);
    if (type === -1) return [];
    const start = this.text.indexOf("\n", type + 1) + 1;
    const next = this.text.indexOf("\n#", start - 1);
    const block = this.text.slice(start, next === -1 ? undefined : next);
    return block.split("\n").flatMap(parseSample);
  }
}

/** `name{label="value"} 1.5`; values that are not numbers are ignored. */
function parseSample(line: string): Sample[] {
  const [, name, labels = "", text = ""] = /^(\w+)(?:\{(.*)\})? (\S+)/.exec(line) ?? [];
  const value = numberOf(text);
  if (name === undefined || Number.isNaN(value)) return [];
  const pairs = labels.matchAll(/(\w+)="((?:[^"\\]|\\.)*)"/g);
  return [
    {
      name,
      labels: Object.fromEntries([...pairs].map(([, key = "", label = ""]) => [key, label])),
      value,
    },
  ];
}

/** Parses numbers in Go's format: `+Inf`, `1e-05`. */
const numberOf = (text: string): number => Number(text.replace("Inf", "Infinity"));

const has = (labels: Labels, expected: Labels): boolean =>
  Object.entries(expected).every(([key, value]) => labels[key] === value);

function histogramOf(name: string, samples: readonly Sample[]): Histogram | undefined {
  const buckets: Bucket[] = samples
    .filter((sample) => sample.name === `${name}_bucket`)
    .map(({ labels, value }) => ({ upperBound: numberOf(labels["le"] ?? ""), count: value }));
  const sum = samples.find((sample) => sample.name === `${name}_sum`)?.value;
  return buckets.length === 0 || sum === undefined ? undefined : new Histogram(buckets, sum);
}

/**
 * Requests the metrics of a member.
 *
 * @throws EndpointProblem for example if the member serves HTTP on another port (`--listen-client-http-urls`)
 */
export async function memberMetrics(
  endpoint: Endpoint,
  tls: TlsOptions | undefined,
  timeoutMs: number,
): Promise<Metrics> {
  const { text, clock } = await httpGet(endpoint, "/metrics", tls, timeoutMs);
  return new Metrics(text, clock);
}

/** @throws EndpointProblem if the metrics are not those of the member that responded at this endpoint before */
export function expectMember(metrics: Metrics, memberId: string): Metrics {
  const id = "etcd_server_id";
  if (metrics.value(id) === undefined || metrics.value(id, { server_id: memberId }) !== undefined)
    return metrics;
  throw new EndpointProblem("load-balancer", "a load balancer: requests reach different members", {
    remedy: "Use the members' client URLs, so that each member is checked.",
    detail: `the metrics are not those of member ${memberId}`,
  });
}

export interface Bucket {
  /** The largest value that still counts here; `Infinity` for the last bucket. */
  readonly upperBound: number;
  /** Number of observations up to this value, including those in smaller buckets. */
  readonly count: number;
}

/**
 * A classic Prometheus histogram with its buckets in ascending order:
 * https://prometheus.io/docs/concepts/metric_types/#histogram
 */
export class Histogram {
  constructor(
    readonly buckets: readonly Bucket[],
    readonly sum: number,
  ) {}

  get count(): number {
    return this.buckets.at(-1)?.count ?? 0;
  }

  /** `undefined` without an observation. */
  get mean(): number | undefined {
    return this.count === 0 ? undefined : this.sum / this.count;
  }

  /**
   * An estimate of the quantile `q`, like Prometheus' `histogram_quantile`: linear within a bucket, and the last finite
   * bound for larger values. https://github.com/prometheus/prometheus/blob/v2.55.0/promql/quantile.go
   * (`bucketQuantile`)
   *
   * @param q between 0 and 1
   * @returns `undefined` without an observation
   */
  quantile(q: number): number | undefined {
    if (this.count === 0) return undefined;
    const rank = q * this.count;
    let below: Bucket = { upperBound: 0, count: 0 };
    for (const bucket of this.buckets) {
      if (bucket.count >= rank && bucket.count > below.count) {
        if (bucket.upperBound === Infinity) break;
        const share = (rank - below.count) / (bucket.count - below.count);
        return below.upperBound + (bucket.upperBound - below.upperBound) * share;
      }
      if (bucket.upperBound !== Infinity) below = bucket;
    }
    return below.upperBound;
  }

  /** The observations since `earlier`; all observations if the process was restarted in between. */
  since(earlier: Histogram): Histogram {
    const isRestarted =
      earlier.buckets.length !== this.buckets.length ||
      this.buckets.some(({ count }, index) => count < (earlier.buckets[index]?.count ?? 0));
    if (isRestarted) return this;
    const buckets = this.buckets.map(({ upperBound, count }, index) => ({
      upperBound,
      count: count - (earlier.buckets[index]?.count ?? 0),
    }));
    return new Histogram(buckets, this.sum - earlier.sum);
  }
}

/** How long a member's process has been running, in milliseconds. */
export function processAgeMs(metrics: Metrics): number | undefined {
  return ageMs(metrics, metrics.value("process_start_time_seconds"));
}

/**
 * The time since an event at a member, by the member's own clock if it is known.
 *
 * @param atSeconds Unix time of the event
 */
export function ageMs({ clock }: Metrics, atSeconds: number | undefined): number | undefined {
  if (atSeconds === undefined) return undefined;
  const nowMs = clock === undefined ? Date.now() : performance.now() + clock.earliestMs;
  return Math.max(0, nowMs - atSeconds * 1000);
}
