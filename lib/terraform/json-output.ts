/** The output of Terraform with the option `-json`. */
import { tryParseJson } from "../common/parse-json";

/**
 * A line of `terraform plan -json` and `apply -json`:
 * https://developer.hashicorp.com/terraform/internals/machine-readable-ui
 */
export interface Message {
  readonly type?: string;
  readonly "@message"?: string;
  readonly hook?: {
    readonly action?: string;
    readonly resource?: { readonly addr?: string; readonly resource_type?: string };
    readonly output?: string;
    readonly elapsed_seconds?: number;
  };
  readonly diagnostic?: TerraformDiagnostic;
  readonly change?: {
    readonly action: string;
    readonly resource: { readonly addr: string; readonly resource_type: string };
  };
}

const CHANGES = ["create", "update", "replace", "delete"] as const;

/** A resource that a plan changes. */
export interface PlannedChange {
  readonly action: (typeof CHANGES)[number];
  /** Resource type, e.g. `aws_instance`. */
  readonly type: string;
  /** Terraform address, e.g. `aws_instance.etcd-0_instance`. */
  readonly address: string;
}

/**
 * The fields that are read from `terraform show -json PLAN`:
 * https://developer.hashicorp.com/terraform/internals/json-format#plan-representation
 */
export interface PlanJson {
  /** The planned actions for each resource, including the resources that do not change. */
  readonly resource_changes?: readonly {
    readonly address: string;
    readonly type: string;
    readonly action_reason?: string;
    readonly change: {
      readonly actions: readonly string[];
      readonly before: ResourceValues | null;
      readonly after: ResourceValues | null;
    };
  }[];
  readonly output_changes?: Readonly<Record<string, { readonly after?: unknown }>>;
}

/** The attributes of AWS resources that are read from a plan. */
export interface ResourceValues {
  readonly id?: string;
  readonly tags?: Readonly<Record<string, string>> | null;
  readonly bucket?: string;
  readonly force_destroy?: boolean;
  readonly instance_id?: string;
  readonly instance_state?: string;
  readonly disable_api_termination?: boolean;
}

/** Part of the Terraform warning "Member etcd-0 is not running", by which the CLI recognizes that warning. */
export const NOT_RUNNING = "is not running";

export interface TerraformDiagnostic {
  readonly severity: "error" | "warning";
  readonly summary: string;
  readonly detail?: string;
  readonly address?: string;
}

/** Parses a line of Terraform's output; undefined if it is not JSON. */
export function parseMessage(line: string): Message | undefined {
  return line.startsWith("{") ? (tryParseJson(line) as Message | undefined) : undefined;
}

export function plannedChange({ type, change }: Message): PlannedChange[] {
  const action = CHANGES.find((known) => known === change?.action);
  if (type !== "planned_change" || change === undefined || action === undefined) return [];
  const { addr: address, resource_type: resourceType } = change.resource;
  return resourceType === "terraform_data" ? [] : [{ action, type: resourceType, address }];
}
