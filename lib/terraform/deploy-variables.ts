/** Names of the variables that are passed to Terraform, and to the commands that its provisioners run. */

/** Variable with the stack's outputs, which are not in Terraform's state until the deploy has finished. */
export const OUTPUTS_VARIABLE = "CDKTF_ETCD_OUTPUTS";

/** Variable that sets how long the check at the end of a deploy waits until the cluster is healthy. */
export const TIMEOUT_VARIABLE = "CDKTF_ETCD_TIMEOUT";

/** Variable with the `triggers_replace` value for which `cdktf deploy` runs `up` on a local cluster. */
export const TRIGGER_VARIABLE = "CDKTF_ETCD_TRIGGER";

/** Variable with the ID of the local stack whose provisioner runs this command, as JSON. */
export const STACK_ID_VARIABLE = "CDKTF_ETCD_STACK_ID";

/** Whether this process is the `up` that `cdktf deploy` runs for a local cluster. */
export const isRunByTerraform = (): boolean => process.env[TRIGGER_VARIABLE] !== undefined;

/** Terraform variable with which `up` and `roll` promise to remove members from etcd before their instances go. */
export const REMOVES_MEMBERS_VARIABLE = "cdktf_etcd_removes_members";
