# yaml-language-server: $schema=../lib/cluster/cluster.schema.json
#
# Three machines that you already have. Each needs systemd, sshd, and a user who can run sudo.
# Replace the addresses and the user, then run:
#   cdktf-etcd up --cluster examples/ssh.yaml
name: prod
target: ssh
members:
  - { name: etcd01, address: 192.168.186.141 }
  - { name: etcd02, address: 192.168.186.142 }
  - { name: etcd03, address: 192.168.186.143 }
etcd:
  release: 3.7.5
  metricsPort: 2381 # serves /metrics and /health over plain HTTP, without authentication
ssh: { user: admin }
