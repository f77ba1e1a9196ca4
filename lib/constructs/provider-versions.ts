import { Annotations, Aspects, TerraformStack } from "cdktf";
import type { Construct } from "constructs";
import { valueAt } from "../cluster/schema-issues";
import { stackOption } from "./etcd-stack";

/**
 * Releases of the AWS provider that are excluded because they show a perpetual diff for the bucket's encryption.
 *
 * @see https://github.com/hashicorp/terraform-provider-aws/issues/47320
 */
const WITHOUT_EMPTY_PLANS = [
  "6.22.0",
  "6.22.1",
  "6.23.0",
  "6.24.0",
  "6.25.0",
  "6.26.0",
  "6.27.0",
  "6.28.0",
  "6.29.0",
  "6.30.0",
  "6.31.0",
  "6.32.0",
  "6.32.1",
  "6.33.0",
  "6.34.0",
  "6.35.0",
  "6.35.1",
  "6.36.0",
  "6.37.0",
  "6.38.0",
  "6.39.0",
];

/**
 * The release of the AWS provider that corrupts requests.
 *
 * @see https://github.com/hashicorp/terraform-provider-aws/issues/49181
 */
const CORRUPTS_REQUESTS = "6.57.0";

/**
 * Exclusive upper bound for the version of the AWS provider. Without this bound, a first deploy could pick a release
 * that is too new to have been tested. Before you raise it, look for regressions in the provider's
 * [issues](https://github.com/hashicorp/terraform-provider-aws/issues?q=label%3Aregression).
 */
const FIRST_UNKNOWN_RELEASE = "6.67.0";

/**
 * Terraform version constraint for the supported releases of the AWS provider. Without it, CDKTF would pin the
 * unsupported release 6.25.0.
 */
const AWS_PROVIDER_VERSIONS = [
  ">= 5.100.0",
  `< ${FIRST_UNKNOWN_RELEASE}`,
  ...[...WITHOUT_EMPTY_PLANS, CORRUPTS_REQUESTS].map((version) => `!= ${version}`),
].join(", ");

/**
 * Sets the stack's version constraint for the AWS provider to the supported range. A version that the user sets with
 * `addOverride`, before or after this call, is kept.
 */
export function requireProviderVersion(scope: Construct): void {
  const stack = TerraformStack.of(scope);
  const path = "terraform.required_providers.aws.version";
  Aspects.of(scope).add({
    visit: (node) => {
      if (node !== scope) return;
      // CDKTF has no getter for overrides. The version that each `AwsProvider` sets is not among them.
      const pinned = valueAt(stack, ["rawOverrides", ...path.split(".")]);
      if (typeof pinned !== "string") {
        stack.addOverride(path, AWS_PROVIDER_VERSIONS);
        reportReplacedVersion(scope);
      } else if (isKnownToFail(pinned)) {
        Annotations.of(scope).addWarning(
          `the stack pins the AWS provider to ${pinned}, which does not work with EtcdCluster: remove the override, or see "Versions of the AWS provider" in docs/aws.md of cdktf-etcd`,
        );
      }
    },
  });
}

/**
 * Tells the user during `cdktf synth` that `EtcdCluster` has overridden the AWS provider version of their stack, so
 * they may need `terraform init -upgrade`. Does nothing for a stack generated from `cluster.yaml`.
 */
function reportReplacedVersion(scope: Construct): void {
  const folder = stackOption(scope);
  if (folder === undefined) return;

  Annotations.of(scope).addInfo(
    `EtcdCluster replaces this stack's AWS provider version with the range that it supports. If Terraform rejects your lock file, run \`terraform -chdir=${folder} init -upgrade\`. To pin a version, see docs/own-stack.md of cdktf-etcd`,
  );
}

/**
 * Whether a version constraint pins the AWS provider to a release known to be too old or broken. Only simple forms such
 * as `6.25.0`, `= 6.25` and `~> 4.0` are checked; others return false.
 */
function isKnownToFail(constraint: string): boolean {
  const [, operator, major, minor, patch] = /^(=|~>)? *(\d+)\.(\d+)(\.\d+)?$/.exec(constraint.trim()) ?? [];
  if (Number(major) < 5) return true;
  // `~> X.Y` allows all later minor versions, so Terraform can choose one that works.
  if (operator === "~>" && patch === undefined) return false;
  const broken = operator === "~>" ? WITHOUT_EMPTY_PLANS : [...WITHOUT_EMPTY_PLANS, CORRUPTS_REQUESTS];
  return (major === "5" && Number(minor) < 100) || broken.includes(`${major}.${minor}${patch ?? ".0"}`);
}
