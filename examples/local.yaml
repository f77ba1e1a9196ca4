# yaml-language-server: $schema=../lib/cluster/cluster.schema.json
#
# Three members on this machine, with mutual TLS. `npm run local` is short for:
#   cdktf-etcd up --cluster examples/local.yaml
name: demo
target: local
members: 3
auth: true # each application reaches only the keys that `clients` gives it
# clients:
#   my-app: { readWrite: [/my-app/] }

etcd:
  metricsPort: 2381 # serves /metrics and /health over plain HTTP, without authentication
