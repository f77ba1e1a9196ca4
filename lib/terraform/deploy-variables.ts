/** Names of the variables that are passed to Terraform, and to the commands that its provisioners run. */

/**
 * Environment variable that passes the cluster's outputs to the health check at the end of a deploy. The check cannot
 * read them from Terraform's state, which only has them once the deploy has finished.
 */
export const OUTPUTS_VARIABLE = "CDKTF_ETCD_OUTPUTS";

/** Environment variable that sets how long the health check at the end of a deploy waits for a healthy cluster. */
export const TIMEOUT_VARIABLE = "CDKTF_ETCD_TIMEOUT";

/**
 * Environment variable in which a local cluster's Terraform provisioner passes its `triggers_replace` value to `up`.
 * `up` saves the value, so that the next synthesis can reuse it if nothing has changed.
 */
export const TRIGGER_VARIABLE = "CDKTF_ETCD_TRIGGER";

/**
 * Environment variable in which a local cluster's Terraform provisioners pass their stack's ID, as JSON. With it, `up`
 * and `down` refuse a definition file that now describes a different cluster.
 */
export const STACK_ID_VARIABLE = "CDKTF_ETCD_STACK_ID";

/** Whether this process is the `up` that `cdktf deploy` runs for a local cluster. */
export const isRunByTerraform = (): boolean => process.env[TRIGGER_VARIABLE] !== undefined;

/**
 * Terraform variable that turns off the checks that stop a plan from deleting members. `up` and `roll` set it, because
 * they remove those members from etcd first.
 */
export const REMOVES_MEMBERS_VARIABLE = "cdktf_etcd_removes_members";
