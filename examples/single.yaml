# yaml-language-server: $schema=../lib/cluster/cluster.schema.json
#
# One member on this machine, for development. It does not tolerate failures.
#   cdktf-etcd up --cluster examples/single.yaml
name: single
target: local
members: 1
