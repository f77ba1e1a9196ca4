# yaml-language-server: $schema=../lib/cluster/cluster.schema.json
#
# Five members in three availability zones. The cluster tolerates the failure of two members or of one zone.
#   CDKTF_ETCD_CLUSTER=examples/five-members.yaml npx cdktf synth
name: five-members
target: aws
members: 5

etcd:
  release: 3.7.5
  settings:
    # A compressed backup must fit in 5 GiB, the limit of one upload to S3.
    quotaBackendBytes: 8GiB

aws:
  region: eu-central-1
  # 16 GiB of memory, because etcd maps the whole database into memory.
  instanceType: m7g.xlarge
  dataVolume:
    # Hourly backups need 4.5 times the quota.
    size: 50GiB
  # Members get DNS names such as etcd-0.etcd.example.internal. Clients can find them with
  # etcdctl --discovery-srv etcd.example.internal
  dns:
    domain: etcd.example.internal
