/** Variables for Terraform, and for the steps that it runs. */

/** The stack's outputs, which are not in Terraform's state until the deploy has finished. */
export const OUTPUTS_VARIABLE = "CDKTF_ETCD_OUTPUTS";

/** How long the check at the end of a deploy waits until the cluster is healthy. */
export const TIMEOUT_VARIABLE = "CDKTF_ETCD_TIMEOUT";

/** The trigger of a local deploy with `cdktf`. */
export const TRIGGER_VARIABLE = "CDKTF_ETCD_TRIGGER";

/** The ID of the local stack whose provisioner runs this command, as JSON. */
export const STACK_ID_VARIABLE = "CDKTF_ETCD_STACK_ID";

/** `cdktf deploy` runs `up` for local clusters. */
export const isRunByTerraform = (): boolean => process.env[TRIGGER_VARIABLE] !== undefined;

/** Terraform variable with which `up` and `roll` promise to remove members from etcd before their instances go. */
export const REMOVES_MEMBERS_VARIABLE = "cdktf_etcd_removes_members";
