/** Turns Terraform's JSON messages into text for the user. */
import { counted, joinAnd } from "../common/messages";
import { NOT_RUNNING, type Message, type TerraformDiagnostic } from "./json-output";

/** The time after which creating an EC2 instance is reported as slow. Most start within half a minute. */
const SLOW_INSTANCE_MS = 40_000;

/**
 * Terraform errors that are not printed, because they do not name a cause. They only say that a provisioner failed (it
 * prints its own error), or that Terraform was interrupted.
 */
const WITHOUT_REASON = ["local-exec provisioner error", "execution halted"];

/**
 * Terraform's error for a plan that would destroy a resource with `prevent_destroy`. It appears once per resource, so
 * these errors are merged into one message.
 */
const PROTECTED = "Instance cannot be destroyed";

/** The summaries of Terraform warnings that are expected, and therefore hidden from the user. */
const SUPPRESSED_WARNINGS = [
  // The check blocks warn about members that need an update, which cdktf-etcd reports itself.
  "Check block assertion failed",
  "Check block assertion known after apply",
  // cdktf-etcd uses `-target` on purpose.
  "Resource targeting is in effect",
  "Applied changes may be incomplete",
  // Version 5 of the AWS provider does not have the successor of the block `network_interface`.
  "Argument is deprecated",
];

/** Selects and formats the messages of all Terraform commands for one stack. */
export class MessageFormatter {
  /** The messages printed so far, kept to suppress duplicates such as a `plan` warning that `apply` repeats. */
  private readonly reported = new Set<string>();

  constructor(private readonly isVerbose: boolean) {}

  /** Returns the lines to print for a message, which may be none. */
  linesOf({ type, hook, diagnostic, "@message": text = "" }: Message): readonly string[] {
    switch (type) {
      case "provision_progress":
        if (hook?.output === undefined || /^Executing: \[/.test(hook.output)) return [];
        return [hook.output.trimEnd()];
      case "apply_complete":
      case "apply_progress": {
        // Our own steps print their results themselves.
        const isOwnStep = hook?.resource?.resource_type === "terraform_data";
        const isDataSource = type === "apply_complete" && hook?.action === "read";
        if ((isOwnStep || isDataSource) && !this.isVerbose) return [];
        return [`  ${text}`, ...this.slowInstanceHint(hook)];
      }
      case "diagnostic":
        return diagnostic === undefined ? [] : this.report(diagnostic);
      default:
        return this.isVerbose ? [text] : [];
    }
  }

  /**
   * Returns a one-time hint that AWS may lack capacity, if creating an EC2 instance is slow. The hint is needed because
   * the AWS provider retries capacity errors silently.
   */
  private slowInstanceHint({
    action,
    resource,
    elapsed_seconds: elapsedSeconds = 0,
  }: Message["hook"] = {}): readonly string[] {
    const isSlow = elapsedSeconds * 1000 >= SLOW_INSTANCE_MS;
    if (!isSlow || action !== "create" || resource?.resource_type !== "aws_instance") return [];
    return this.once(
      "  AWS may have no capacity for this instance type in the availability zone at the moment. Retrying for up to two minutes.",
    );
  }

  private report({ severity, summary, detail, address }: TerraformDiagnostic): readonly string[] {
    if (detail?.includes(NOT_RUNNING) === true && severity === "warning") {
      return this.once(`warning: ${detail.replaceAll("\n\n", "\n")}`);
    }
    if ([...WITHOUT_REASON, ...SUPPRESSED_WARNINGS, PROTECTED].includes(summary)) return [];

    const label = severity === "error" ? "Error" : "Warning";
    const place = address === undefined || address === "" ? "" : ` (${address})`;
    const details = (detail ?? "").split("\n").map((line) => `  ${line}`.trimEnd());
    return this.once(`${label}: ${summary}${place}`, ...details.filter((line) => line !== ""));
  }

  /** Suppresses duplicate messages: returns `lines` if they are new, or an empty list if they were seen before. */
  private once(...lines: readonly string[]): readonly string[] {
    const key = lines.join("\n");
    if (this.reported.has(key)) return [];
    this.reported.add(key);
    return lines;
  }
}

/** Returns one line for each error that names a cause. */
export function errorTexts(errors: readonly TerraformDiagnostic[]): string[] {
  return errors
    .filter(({ summary }) => !WITHOUT_REASON.includes(summary))
    .map(({ summary, detail = "", address = "" }) => `${summary} ${detail} ${address}`);
}

/** Describes the resources for which `prevent_destroy` has failed a plan; undefined if there are none. */
export function protectedResources(errors: readonly TerraformDiagnostic[]): string | undefined {
  const names = errors
    .filter(({ summary }) => summary === PROTECTED)
    .map(({ detail = "" }) => /^Resource (\S+)/.exec(detail)?.[1] ?? "a resource");
  if (names.length === 0) return undefined;
  const shown = names.length <= 3 ? names : [...names.slice(0, 2), counted(names.length - 2, "other")];
  return `it would destroy ${joinAnd(shown)}`;
}
