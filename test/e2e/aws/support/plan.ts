import { isKnownWarning, type Terraform } from "../../../support/terraform";

/** The result of `terraform plan`. */
export interface Plan {
  readonly isEmpty: boolean;
  /** `update aws_s3_object.etcd-0_server_crt` */
  readonly actions: readonly string[];
  readonly warnings: readonly string[];
  /** Errors of a failed plan. */
  readonly errors: readonly string[];
}

/** A line of `terraform plan -json`. https://developer.hashicorp.com/terraform/internals/machine-readable-ui */
interface PlanMessage {
  readonly type: string;
  readonly change?: { readonly action: string; readonly resource: { readonly addr: string } };
  readonly diagnostic?: { readonly severity: string; readonly summary: string; readonly detail: string };
}

/** Creates a plan for the stack in `folder`. Returns errors instead of throwing them. */
export async function planOf(
  terraform: Terraform,
  folder: string,
  options: readonly string[] = [],
): Promise<Plan & { readonly stdout: string }> {
  const args = ["plan", "-input=false", "-json", "-detailed-exitcode", ...options];
  const { stdout, exitCode } = await terraform.run(folder, args, [0, 1, 2]);
  const messages = stdout.split("\n").map((line) => JSON.parse(line) as PlanMessage);
  const diagnostics = (severity: string): string[] =>
    messages.flatMap(({ diagnostic }) =>
      diagnostic?.severity === severity && !isKnownWarning(diagnostic)
        ? [`${diagnostic.summary}: ${diagnostic.detail}`]
        : [],
    );
  return {
    isEmpty: exitCode === 0,
    actions: messages.flatMap(({ type, change }) =>
      type === "planned_change" && change !== undefined && change.action !== "read"
        ? [`${change.action} ${change.resource.addr}`]
        : [],
    ),
    warnings: diagnostics("warning"),
    errors: diagnostics("error"),
    stdout,
  };
}
