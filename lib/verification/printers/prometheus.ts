import { oneLine } from "../../common/messages";
import type { Outcome } from "../check";
import { groupBy } from "../group-by";
import type { VerificationReport } from "../report";
import { worstOutcome } from "./summary";

interface Metric {
  /** The metric's name without the prefix `cdktf_etcd_verify_`, such as `duration_seconds`. */
  readonly name: string;
  readonly help: string;
  readonly samples: readonly Sample[];
}

interface Sample {
  readonly labels: Labels;
  readonly value: number;
}

/** The labels of a Prometheus sample. Empty labels are not printed, because Prometheus treats them as absent. */
type Labels = Readonly<Record<string, string | undefined>>;

/**
 * Maps a check's outcome to its value in Prometheus. The numbers are the Nagios plugin exit codes for OK, WARNING,
 * CRITICAL and UNKNOWN: https://www.monitoring-plugins.org/doc/guidelines.html
 */
const outcomeCodes: Readonly<Record<Outcome, number>> = { passed: 0, warned: 1, failed: 2, skipped: 3 };

/**
 * Renders a verification report as Prometheus metrics for node_exporter's textfile collector. Callers should write the
 * text to a temporary file and rename it, so that the collector never reads a partial file.
 *
 * @see https://prometheus.io/docs/instrumenting/exposition_formats/#text-based-format
 * @see https://github.com/prometheus/node_exporter#textfile-collector
 */
export function renderPrometheus(report: VerificationReport): string {
  return metricsOf(report)
    .filter(({ samples }) => samples.length > 0)
    .flatMap(({ name, help, samples }) => {
      const fullName = `cdktf_etcd_verify_${name}`;
      return [
        `# HELP ${fullName} ${help}`,
        `# TYPE ${fullName} gauge`,
        ...samples.map(({ labels, value }) => {
          const written = writeLabels({ cluster: report.clusterName, ...labels });
          return `${fullName}${written} ${value}`;
        }),
      ];
    })
    .join("\n");
}

function metricsOf(report: VerificationReport): Metric[] {
  const { checks } = report;
  const single = (value: number): Sample[] => [{ labels: {}, value }];

  // Two samples with the same labels would be invalid.
  const certificates = groupBy(report.certificates ?? [], ({ purpose, owner }) => purpose + oneLine(owner));
  const ofEachCertificate = (time: "expiresAt" | "renewAt"): Sample[] =>
    [...certificates.values()].map((same) => ({
      labels: { purpose: same[0].purpose, owner: same[0].owner },
      value: toSeconds(Math.min(...same.map((certificate) => certificate[time].getTime()))),
    }));

  return [
    {
      name: "healthy",
      help: "Whether the cluster is healthy.",
      samples: single(report.verdict === "healthy" ? 1 : 0),
    },
    {
      // The time is a metric of its own, because the textfile collector rejects timestamps on samples.
      name: "last_run_timestamp_seconds",
      help: "Start of the verification.",
      samples: single(report.startedAt.getTime() / 1000),
    },
    {
      name: "duration_seconds",
      help: "Duration of the verification.",
      samples: single(toSeconds(report.tookMs)),
    },
    {
      name: "checks",
      help: "Number of checks with this outcome.",
      samples: (["passed", "warned", "failed", "skipped"] as const).map((outcome) => ({
        labels: { outcome },
        value: checks.filter((check) => check.outcome === outcome).length,
      })),
    },
    {
      name: "check_outcome",
      help: "Outcome of a check for a member or the cluster: 0 passed, 1 warned, 2 failed, 3 skipped.",
      samples: checks.flatMap(outcomeSamples),
    },
    {
      name: "certificate_expiry_timestamp_seconds",
      help: "When the certificate expires.",
      samples: ofEachCertificate("expiresAt"),
    },
    {
      name: "certificate_renewal_timestamp_seconds",
      help: "When the certificate is due for renewal.",
      samples: ofEachCertificate("renewAt"),
    },
    {
      name: "latest_backup_timestamp_seconds",
      help: "When the latest backup was taken.",
      samples: report.latestBackupAt === undefined ? [] : single(toSeconds(report.latestBackupAt.getTime())),
    },
  ];
}

/**
 * Converts the results of a check to Prometheus samples, one per member (or for the whole cluster). Several results for
 * the same member are reduced to the worst outcome, because samples with identical labels are invalid.
 */
function outcomeSamples({ id, results }: VerificationReport["checks"][number]): Sample[] {
  const groups = groupBy(results, ({ member, endpoint }) => JSON.stringify([member, endpoint]));
  return [...groups.values()].map((same) => ({
    labels: { check: id, member: same[0].member, endpoint: same[0].endpoint },
    value: outcomeCodes[worstOutcome(same)],
  }));
}

function writeLabels(labels: Labels): string {
  const written = Object.entries(labels).flatMap(([name, value]) =>
    value === undefined || value === "" ? [] : [`${name}="${escapeLabel(value)}"`],
  );
  return written.length === 0 ? "" : `{${written.join(",")}}`;
}

function escapeLabel(value: string): string {
  return oneLine(value).replaceAll("\\", "\\\\").replaceAll('"', '\\"');
}

function toSeconds(ms: number): number {
  return Math.round(ms) / 1000;
}
