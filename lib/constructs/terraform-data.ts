import { anyToTerraform, hashMapper, TerraformResource, type TerraformMetaArguments } from "cdktf";
import type { Construct } from "constructs";
import type { Cluster } from "../cluster/cluster";
import { UsageError } from "../common/errors";

interface TerraformDataProps extends Pick<
  TerraformMetaArguments,
  "dependsOn" | "forEach" | "lifecycle" | "provisioners"
> {
  /** The `triggers_replace` argument: Terraform replaces the resource when one of these values changes. */
  readonly triggersReplace: Readonly<Record<string, unknown>>;
}

/**
 * Terraform's built-in `terraform_data`.
 *
 * It replaces CDKTF's `DataResource`, which runs `terraform version` at each synthesis to check the version. The
 * stack's `required_version` makes that check unnecessary.
 *
 * @see https://developer.hashicorp.com/terraform/language/resources/terraform-data
 */
export class TerraformData extends TerraformResource {
  private readonly triggersReplace: TerraformDataProps["triggersReplace"];

  constructor(scope: Construct, id: string, { triggersReplace, ...meta }: TerraformDataProps) {
    super(scope, id, {
      terraformResourceType: "terraform_data",
      terraformGeneratorMetadata: { providerName: "terraform" },
      ...meta,
    });
    this.triggersReplace = triggersReplace;
  }

  protected override synthesizeAttributes(): Record<string, unknown> {
    return { triggers_replace: hashMapper(anyToTerraform)(this.triggersReplace) };
  }

  /** Throws to reject `cdktf synth --hcl`, because the HCL output would lack the stack's `check` blocks. */
  override toHclTerraform(): never {
    // This class throws the error because every cluster's stack contains a `terraform_data`.
    throw new UsageError("cdktf-etcd does not support HCL output", { remedy: "omit --hcl" });
  }
}

/** Returns a `triggers_replace` entry that reruns a provisioner when the user turns etcd authentication on or off. */
export const authTrigger = ({ auth }: Pick<Cluster, "auth">): Record<string, string> =>
  // An edit of `auth` changes no other resource. The provisioner enables authentication, or says what the user has
  // to run.
  auth === undefined ? {} : { auth: String(auth) };
