/** The files of `--report`. */
import { accessSync, constants, statSync } from "node:fs";
import { readFile } from "node:fs/promises";
import { dirname, resolve } from "node:path";
import { CdktfEtcdError, ExternalError, UsageError } from "../../common/errors";
import { reasonOf } from "../../common/messages";
import { printStyled, printWarning } from "../../common/print";
import { replaceFile } from "../../common/replace-file";
import type { EndpointOptions } from "../../connection/endpoint-options";
import { selectedClusterName } from "../../connection/endpoints";
import type { VerificationReport } from "../../verification";
import { formats, printers, type Format } from "../../verification/printers";

interface ReportFile {
  readonly format: Format;
  readonly path: string;
  /** Cluster name to put in the report if no definition provides one. It is the value of `--name`. */
  readonly clusterName: string | undefined;
}

/** Parses the `FORMAT=FILE` values of `verify --report`. Throws if a value is invalid or its file is not writable. */
export function parseReportFiles(texts: readonly string[], clusterName?: string): ReportFile[] {
  const files = texts.map((text): ReportFile => {
    const [, name = "", path = ""] = /^([^=]*)=(.*)$/s.exec(text) ?? [];
    const format = formats.find((known) => known === name);
    if (format === undefined || path === "") {
      throw new UsageError(`--report must be FORMAT=FILE, got "${text}"`, {
        remedy: `Formats: ${formats.join(", ")}`,
      });
    }
    checkWritable(path);
    return { format, path, clusterName };
  });

  const paths = files.map(({ path }) => resolve(path));
  const twice = files.find((_, index) => paths.indexOf(paths[index] ?? "") < index);
  if (twice !== undefined) throw new UsageError(`--report names ${twice.path} twice`);
  return files;
}

function checkWritable(path: string): void {
  let isFile: boolean;
  try {
    isFile = !path.endsWith("/") && statSync(path, { throwIfNoEntry: false })?.isFile() !== false;
    if (isFile) accessSync(`${dirname(path)}/`, constants.W_OK);
  } catch (error) {
    throw new UsageError(`cannot write the report ${path}: ${reasonOf(error)}`);
  }
  if (!isFile) throw new UsageError(`cannot write the report ${path}: not a regular file`);
}

/** Writes the verification report to each file. If a write fails, this throws after trying the remaining files. */
export function writeReports(files: readonly ReportFile[], report: VerificationReport): void {
  const failures = files.flatMap(({ format, path, clusterName }) => {
    const named = { ...report, clusterName: report.clusterName ?? clusterName };
    const text = `${printers[format](named)}\n`;
    try {
      // node_exporter runs as a different user.
      replaceFile(path, text, format === "prometheus" ? 0o644 : undefined);
      return [];
    } catch (error) {
      if (!(error instanceof Error) || !("syscall" in error)) throw error;
      return [`cannot write the report ${path}: ${error.message}`];
    }
  });
  if (failures.length > 0) throw new ExternalError(failures.join("\n"));
}

interface FailedRun {
  readonly error: unknown;
  readonly startedAt: Date;
  /** Format of the report on standard output, from `--output`. */
  readonly format: Format;
  readonly files: readonly ReportFile[];
}

/**
 * Writes an "unhealthy" report to the `--report` files when `verify` itself fails with an error, so that an old
 * "healthy" report does not remain there.
 */
export async function reportFailedRun(
  { error, startedAt, format, files }: FailedRun,
  options: EndpointOptions,
): Promise<void> {
  if (files.length === 0 && format !== "prometheus") return;

  const result = {
    outcome: "failed",
    member: undefined,
    endpoint: undefined,
    reason: error instanceof Error && error.name === "AbortError" ? "interrupted" : reasonOf(error),
    remedy: error instanceof CdktfEtcdError ? error.remedy : undefined,
    permanent: false,
  } as const;
  const tookMs = Date.now() - startedAt.getTime();
  const report: VerificationReport = {
    verdict: "unhealthy",
    clusterName: await selectedClusterName(options).catch(() => reportedName(files)),
    endpoints: [],
    checks: [{ id: "run", title: "verification run", outcome: "failed", results: [result], tookMs }],
    startedAt,
    tookMs,
  };

  if (format === "prometheus") printStyled(printers.prometheus(report));
  try {
    writeReports(files, report);
  } catch (failure) {
    printWarning({ message: reasonOf(failure) });
  }
}

/**
 * Reads the cluster's name from the previous Prometheus report file. With it, the new report keeps the `cluster` label
 * that alert rules select by, even if the cluster definition is unreadable.
 */
async function reportedName(files: readonly ReportFile[]): Promise<string | undefined> {
  const file = files.find(({ format }) => format === "prometheus");
  const text = file === undefined ? "" : await readFile(file.path, "utf8").catch(() => "");
  return /^cdktf_etcd_verify_healthy\{cluster="([\w.-]+)"/m.exec(text)?.[1];
}
