import { ExternalError } from "../common/errors";
import { joinOr } from "../common/messages";
import { findOnPath } from "../common/run-program";

/**
 * Returns the program to run: `TERRAFORM_BINARY_NAME` if it is set, otherwise `terraform` or `tofu`.
 *
 * @throws {ExternalError} if the program is not found
 */
export function terraformBinary(): string {
  const chosen = process.env["TERRAFORM_BINARY_NAME"];
  const candidates = chosen === undefined || chosen === "" ? ["terraform", "tofu"] : [chosen];
  const found = candidates.find((name) => findOnPath(name).length > 0);
  if (found === undefined) {
    throw new ExternalError(`${joinOr(candidates)} not found in PATH`, {
      remedy:
        "install Terraform 1.5 or newer (https://developer.hashicorp.com/terraform/install) or OpenTofu (https://opentofu.org/docs/intro/install/)",
    });
  }
  return found;
}
