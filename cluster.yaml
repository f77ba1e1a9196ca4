# yaml-language-server: $schema=./lib/cluster/cluster.schema.json
#
# Three VMs on AWS, which `npx cdktf deploy` creates. For a cluster on this machine, see examples/local.yaml.
# examples/cluster-full.yaml documents all keys.
name: shop
target: aws
members: 3

# Each application can use only the keys that its entry in `clients` gives it.
# See docs/applications.md#give-an-application-access
auth: true

etcd:
  release: 3.7.5 # updates of cdktf-etcd keep this release; edit it to upgrade etcd
  metricsPort: 2381 # serves /metrics and /health over plain HTTP, without authentication
  settings:
    quotaBackendBytes: 2GiB
    autoCompactionMode: periodic
    autoCompactionRetention: 1h

aws:
  region: eu-central-1
  instanceType: m7g.large
  sessionManager: true # lets this machine reach the members, without an open port
  dataVolume:
    size: 20GiB
  # Recommended before the first deploy: keep Terraform's state in your own S3 bucket (Terraform 1.10 or newer).
  # Otherwise, back up the state file after each change. Without the state, commands cannot change the cluster.
  # state: { bucket: my-terraform-states }
