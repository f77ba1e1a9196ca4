/** Shows `clients` in Terraform's plan, and passes that same value to the command that applies it. */
import type { Construct } from "constructs";
import type { Cluster } from "../cluster/cluster";
import { CLIENTS_VARIABLE } from "../terraform/deploy-variables";
import { addLocal } from "./hcl-string";

interface PlannedClients {
  /** The entry for `triggers_replace` of a `terraform_data`, whose changes a plan shows line by line. */
  readonly trigger: Readonly<Record<string, string>>;
  /** The variable for the provisioner of that resource. */
  readonly environment: Readonly<Record<string, string>>;
}

/**
 * Adds the clients as a Terraform local. Without the key `clients`, the result is empty.
 *
 * @param isPending Terraform expression for whether this apply leaves the clients as they are. The state then has none,
 * so that the next plan shows all of them. @default - every apply runs the provisioner's command
 */
export function addPlannedClients(
  scope: Construct,
  { clients }: Cluster,
  isPending?: string,
): PlannedClients {
  if (clients === undefined) return { trigger: {}, environment: {} };

  // CDKTF omits an empty mapping.
  const local = addLocal(scope, "clients", Object.keys(clients).length === 0 ? `\${{}}` : clients);
  return {
    trigger: { clients: isPending === undefined ? `\${${local}}` : `\${${isPending} ? null : ${local}}` },
    environment: { [CLIENTS_VARIABLE]: `\${base64gzip(jsonencode(self.triggers_replace.clients))}` },
  };
}
