terraform {
  required_version = ">= 1.4"
}

variable "machines" {
  description = "IP address and public SSH host key of each machine, by member name."
  type        = map(object({ address = string, host_key = string }))
}

# Replace this placeholder with the resource that creates your machines, such as hcloud_server.
resource "terraform_data" "machine" {
  for_each = var.machines
  input    = each.value
}

output "etcd_members" {
  description = "Members for ssh.membersFrom in cluster.yaml."
  value = [
    for name, machine in terraform_data.machine : {
      name    = name
      address = machine.output.address
      hostKey = machine.output.host_key
    }
  ]
}
