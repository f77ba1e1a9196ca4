# yaml-language-server: $schema=../lib/cluster/cluster.schema.json
#
# Three members on this machine without TLS, only for tests: every local user can read and write all keys.
#   cdktf-etcd up --cluster examples/plain-http.yaml
name: plain-http
target: local
tls: false
