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
 * CDKTF's `DataResource` would run `terraform version` at each synthesis. `required_version` in the stack has the same
 * effect.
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
   * Rejects `cdktf synth --hcl`, whose output would lack the `check` blocks. This class does so because every cluster
   * uses it.
   */
  override toHclTerraform(): never {
    throw new UsageError("cdktf-etcd does not support HCL output", { remedy: "omit --hcl" });
  }
}

/**
 * Returns a trigger that runs the post-deploy check again when `auth` changes. An edit of `auth` changes no resource,
 * but the deploy has to report that `roll` must follow.
 */
export const authTrigger = ({ auth }: { readonly auth?: boolean | undefined }): Record<string, string> =>
  auth === undefined ? {} : { auth: String(auth) };
