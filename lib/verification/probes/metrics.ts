import type { Endpoint } from "../../client";
import { httpGet, type HttpOptions } from "./member-http";

interface Sample {
  readonly name: string;
  /** The upper bound of a histogram bucket (Prometheus' `le` label); 0 if the sample is not a bucket. */
  readonly upperBound: number;
  readonly value: number;
}

/**
 * A member's Prometheus metrics (https://etcd.io/docs/v3.5/metrics/). Each metric is parsed on demand, because the
 * whole /metrics response is about 150 kB.
 */
export class Metrics {
  private readonly text: string;

  constructor(text: string) {
    this.text = `\n${text}`;
  }

  /** Returns the value of a counter or gauge without labels; `undefined` if the member does not report it. */
  value(name: string): number | undefined {
    return this.family(name)[0]?.value;
  }

  /** Returns the histogram with this name; `undefined` if the member does not report it. */
  histogram(name: string): Histogram | undefined {
    const buckets = this.family(name)
      .filter((sample) => sample.name === `${name}_bucket`)
      .map(({ upperBound, value }) => ({ upperBound, count: value }));
    return buckets.length === 0 ? undefined : new Histogram(buckets);
  }

  /** Returns the average of a histogram's observations; `undefined` if it has none. */
  average(name: string): number | undefined {
    const samples = new Map(this.family(name).map((sample) => [sample.name, sample.value]));
    const count = samples.get(`${name}_count`) ?? 0;
    return count > 0 ? (samples.get(`${name}_sum`) ?? 0) / count : undefined;
  }

  /**
   * Parses all samples of the named metric: the lines between its `# TYPE` line and the next comment line. See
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

/** Parses a metrics line such as `name{label="value"} 1.5`. Returns one sample, or none if the line has no number. */
function parseSample(line: string): Sample[] {
  const [, name, labels = "", text = ""] = /^(\w+)(?:\{(.*)\})? (\S+)/.exec(line) ?? [];
  const value = numberOf(text);
  if (name === undefined || Number.isNaN(value)) return [];
  const upperBound = numberOf(/\ble="([^"]*)"/.exec(labels)?.[1] ?? "");
  return [{ name, upperBound, value }];
}

/** Parses numbers in Go's format: `+Inf`, `1e-05`. */
const numberOf = (text: string): number => Number(text.replace("Inf", "Infinity"));

/**
 * Requests the metrics of a member.
 *
 * @throws EndpointProblem for example if the member serves HTTP on another port (`--listen-client-http-urls`)
 */
export async function memberMetrics(endpoint: Endpoint, options: HttpOptions): Promise<Metrics> {
  return new Metrics(await httpGet(endpoint, "/metrics", options));
}

interface Bucket {
  /** The largest value that this bucket counts; `Infinity` for the last bucket. */
  readonly upperBound: number;
  /** The number of observations up to this bucket's upper bound, including those in smaller buckets. */
  readonly count: number;
}

/**
 * A classic Prometheus histogram with its buckets in ascending order:
 * https://prometheus.io/docs/concepts/metric_types/#histogram
 */
class Histogram {
  constructor(readonly buckets: readonly Bucket[]) {}

  get count(): number {
    return this.buckets.at(-1)?.count ?? 0;
  }

  /** Counts the observations in the buckets that lie entirely above `value`. */
  countAbove(value: number): number {
    const bucket = this.buckets.find(({ upperBound }) => upperBound >= value);
    return this.count - (bucket?.count ?? this.count);
  }

  /**
   * Estimates the quantile `q` by linear interpolation within a bucket, like Prometheus' `histogram_quantile`. See
   * `bucketQuantile` in https://github.com/prometheus/prometheus/blob/v2.55.0/promql/quantile.go
   *
   * @param q between 0 and 1
   * @returns `undefined` if the histogram is empty
   */
  quantile(q: number): number | undefined {
    if (this.count === 0) return undefined;
    const rank = q * this.count;
    let below: Bucket = { upperBound: 0, count: 0 };
    for (const bucket of this.buckets) {
      if (bucket.count >= rank && bucket.count > below.count) {
        // A quantile in the `+Inf` bucket is reported as the last finite bound.
        if (bucket.upperBound === Infinity) break;
        const share = (rank - below.count) / (bucket.count - below.count);
        return below.upperBound + (bucket.upperBound - below.upperBound) * share;
      }
      if (bucket.upperBound !== Infinity) below = bucket;
    }
    return below.upperBound;
  }
}

/** How long a member's process has been running, in milliseconds. */
export function processAgeMs(metrics: Metrics): number | undefined {
  const startSeconds = metrics.value("process_start_time_seconds");
  return startSeconds === undefined ? undefined : Date.now() - startSeconds * 1000;
}
