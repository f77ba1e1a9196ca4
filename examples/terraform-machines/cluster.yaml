# yaml-language-server: $schema=../../lib/cluster/cluster.schema.json
name: prod
target: ssh
etcd:
  release: 3.7.5
ssh:
  user: admin
  # Create this file with: terraform output -json > outputs.json
  membersFrom: outputs.json
