# yaml-language-server: $schema=../lib/cluster/cluster.schema.json
#
# Members with fixed addresses in existing private subnets. Replace the IDs with your own before you deploy.
#   CDKTF_ETCD_CLUSTER=examples/existing-vpc.yaml npx cdktf synth
name: existing-vpc
target: aws

members:
  - name: etcd-a
    address: 10.10.1.21
  - name: etcd-b
    address: 10.10.2.21
  - name: etcd-c
    address: 10.10.3.21

etcd:
  release: 3.7.5

aws:
  region: eu-central-1
  network:
    vpcId: vpc-0123456789abcdef0
    # Members are assigned to the subnets in turn. The subnets need access to S3, but not to the internet.
    subnets:
      - { id: subnet-0aaaaaaaaaaaaaaa1, cidr: 10.10.1.0/24, availabilityZone: eu-central-1a }
      - { id: subnet-0aaaaaaaaaaaaaaa2, cidr: 10.10.2.0/24, availabilityZone: eu-central-1b }
      - { id: subnet-0aaaaaaaaaaaaaaa3, cidr: 10.10.3.0/24, availabilityZone: eu-central-1c }
    # Adds a gateway endpoint for S3 to these route tables, which is free. Omit this if the subnets already have access to S3.
    routeTableIds: [rtb-0bbbbbbbbbbbbbbb1, rtb-0bbbbbbbbbbbbbbb2, rtb-0bbbbbbbbbbbbbbb3]
  # Clients that may connect to port 2379. Required with an existing VPC.
  clientAccess:
    cidrs: [10.10.0.0/16]
    securityGroupIds: [sg-0123456789abcdef0]
  # Terraform's state in S3, so that several machines can deploy. A lock prevents deploys at the same time.
  state:
    bucket: acme-terraform-state
