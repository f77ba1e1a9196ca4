/** Names of the variables that are passed to Terraform, and to the commands that its provisioners run. */

/**
 * Environment variable that passes the cluster's outputs to the health check at the end of a deploy. The check cannot
 * read them from Terraform's state, which only has them once the deploy has finished.
 */
export const OUTPUTS_VARIABLE = "CDKTF_ETCD_OUTPUTS";

/** Environment variable that is `true` for the check at the end of the deploy that creates the cluster. */
export const IS_NEW_VARIABLE = "CDKTF_ETCD_IS_NEW";

/** Environment variable with the `clients` that Terraform's plan has shown: JSON, compressed with gzip, in base64. */
export const CLIENTS_VARIABLE = "CDKTF_ETCD_CLIENTS";

/** Environment variable that sets how long the health check at the end of a deploy waits for a healthy cluster. */
export const TIMEOUT_VARIABLE = "CDKTF_ETCD_TIMEOUT";

// `up` saves the value for the next `cdktf synth`, so that the plan is empty if nothing has changed.
/**
 * Environment variable in which a local cluster's Terraform provisioner passes its `triggers_replace` value to the
 * command that it runs, `cdktf-etcd up`.
 */
export const TRIGGER_VARIABLE = "CDKTF_ETCD_TRIGGER";

/**
 * Environment variable through which Terraform passes a local cluster's stack ID, as JSON, to `up` and `down`. They use
 * the ID to check that the definition file still describes the same cluster.
 */
export const STACK_ID_VARIABLE = "CDKTF_ETCD_STACK_ID";

/** Whether Terraform started this process, as it does to run `cdktf-etcd up` during a local `cdktf deploy`. */
export const isRunByTerraform = (): boolean => process.env[TRIGGER_VARIABLE] !== undefined;

/**
 * Terraform variable with the name of a cluster whose authentication may still be off, or whose users may differ from
 * `clients`. The check does nothing under our own commands, so they set this, and the next `cdktf deploy` runs the
 * check even if nothing else has changed.
 */
export const AUTH_PENDING_VARIABLE = "cdktf_etcd_auth_pending";

/**
 * Terraform variable that turns off the checks against deleting a member's EC2 instance and data volume. The cdktf-etcd
 * CLI sets it, because it removes the member from etcd first.
 */
export const REMOVES_MEMBERS_VARIABLE = "cdktf_etcd_removes_members";
