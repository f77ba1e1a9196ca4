import { anyToTerraform, hashMapper, TerraformResource, type TerraformMetaArguments } from "cdktf";
import type { Construct } from "constructs";
import { UsageError } from "../common/errors";

interface TerraformDataProps extends Pick<
  TerraformMetaArguments,
  "dependsOn" | "forEach" | "lifecycle" | "provisioners"
> {
  /** Values that replace the resource when they change. */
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

  /**
   * Rejects `cdktf synth --hcl`, whose output would lack the `check` blocks. The rejection is in this class because
   * every cluster's stack contains a `terraform_data`.
   */
  override toHclTerraform(): never {
    throw new UsageError("cdktf-etcd does not support HCL output", { remedy: "omit --hcl" });
  }
}

/**
 * Returns a `triggers_replace` entry that runs the post-deploy check again when the definition's `auth` changes.
 * Terraform does not apply `auth` itself, so the check has to remind the user to run `cdktf-etcd roll`.
 */
export const authTrigger = ({ auth }: { readonly auth?: boolean | undefined }): Record<string, string> =>
  auth === undefined ? {} : { auth: String(auth) };
