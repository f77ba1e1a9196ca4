# yaml-language-server: $schema=../lib/cluster/cluster.schema.json
#
# Members that download etcd from GitHub through a NAT gateway, with access through AWS Session Manager.
# AWS charges for the NAT gateway. The default network does not need one.
#   CDKTF_ETCD_CLUSTER=examples/nat-download.yaml npx cdktf synth
name: nat-download
target: aws

etcd:
  release: 3.7.5
  source: download

aws:
  region: eu-central-1
  image: ubuntu-24.04
  network:
    internet: nat
