# yaml-language-server: $schema=../lib/cluster/cluster.schema.json
#
# All keys, to copy from. The file is valid, but its IDs, addresses and paths are only examples.
# Only `name` and `target` are required, and `aws.region` for AWS; "Default" says what applies without a key.

# Name of the cluster, also used in AWS names and tags, folder names and the default initial cluster token.
# Lowercase letters, digits and hyphens, at most 32 characters.
name: full

# Where the members run: `aws` (EC2), `ssh` (your own machines) or `local` (this machine). Changing `target` or
# `name` defines a new cluster.
target: aws

# Number of members (1 to 7), or a list of members. Three tolerate one failure, five tolerate two. An even
# number tolerates no more than the odd number below it.
# Default: 3
members:
  - # `ETCD_NAME` of the member, unique in the cluster: letters, digits, `.`, `_` and `-`, at most 63 characters.
    name: etcd-a

    # Address at which peers and clients reach this member. Required for the target `ssh`: an IP address or a DNS
    # name. On AWS, it must be an IPv4 address in a subnet.
    # Default: on AWS, the subnet's 11th address (the 5th in a /27 or /28), and then the following ones
    address: 10.50.1.21

    # For the target `ssh`: IP address or DNS name for clients, if they use a different network.
    # Default: `address`
    # clientAddress:

    # Host that the target `ssh` logs in to: a public address, a host name, or a `Host` in `~/.ssh/config`.
    # Default: `address`
    # sshHost:

    # For the target `ssh`: the machine's public SSH host key, as in `/etc/ssh/ssh_host_ed25519_key.pub`.
    # Default: from your known hosts
    # hostKey:
  - name: etcd-b
    address: 10.50.2.21
  - name: etcd-c
    address: 10.50.3.21

# Names of learners that were added by hand (`etcdctl member add --learner`) and that `verify` accepts.
# Default: []
learners:
  - spare

# etcd's release and settings.
# Default: the newest pinned 3.7 release (aws, ssh) or the installed one (local), with default settings
etcd:
  # Where AWS members get etcd: from the cluster's S3 bucket (`bucket`), or from `downloadBaseUrl` (`download`).
  # The deploy uploads the tarball to the bucket, so that members need no internet access.
  # Default: bucket
  source: bucket

  # Exact etcd release, e.g. `3.7.5`.
  # Default: the newest 3.7 release with a pinned sha256; local: any supported etcd that is installed
  release: 3.7.5

  # sha256 of the release tarballs, only needed for releases whose checksums are not included in this package.
  # Default: the pinned checksums
  sha256:
    # sha256 of `etcd-v<release>-linux-amd64.tar.gz`.
    # Default: the pinned checksum
    amd64: c94423a71b2fd7ce4f291968ae7d7bc76194ee16b99d2d8a83001f25f64712b4

    # sha256 of `etcd-v<release>-linux-arm64.tar.gz`.
    # Default: the pinned checksum
    arm64: f213bf7cad661ff125d07dae8f9453425861a214e27946eab7d71babba20b9db

  # Base URL for release tarballs, without user name, password or query:
  # `<downloadBaseUrl>/v<release>/etcd-v<release>-linux-<architecture>.tar.gz`. To find newer patches, `maintain`
  # requests the file `SHA256SUMS` in each release's folder.
  # Default: https://github.com/etcd-io/etcd/releases/download
  downloadBaseUrl: https://github.com/etcd-io/etcd/releases/download

  # `ETCD_INITIAL_CLUSTER_TOKEN`: unique for each cluster.
  # Default: the cluster's name
  initialClusterToken: full-1

  # Plain-HTTP port for `/metrics` and `/health`. Local members' ports are `portStep` apart.
  # Default: none; both are served on the client URL only
  metricsPort: 2381

  # etcd's own settings, the same on all members.
  # Default: the default of each setting
  settings:
    # Time between the leader's heartbeats. Set it to about the round-trip time between members.
    # Default: 100ms
    heartbeatInterval: 100ms

    # Time without a heartbeat after which a follower starts an election: at least 5 heartbeats, recommended 10
    # round trips, at most 50 s.
    # Default: 1s
    electionTimeout: 1s

    # Shorten a starting member's first election timeout. Disable it for multi-region clusters.
    # Default: true
    initialElectionTickAdvance: true

    # Run a pre-vote before an election, so that a member that rejoins does not disrupt the leader.
    # Default: true
    preVote: true

    # Reject membership changes that would cause quorum loss.
    # Default: true
    strictReconfigCheck: true

    # Maximum number of learners.
    # Default: 1
    maxLearners: 1

    # Committed transactions between two raft snapshots.
    # Default: 10000; 100000 before 3.6
    snapshotCount: 10000

    # Number of Raft snapshot files to keep; 0 keeps all.
    # Default: 5
    maxSnapshots: 5

    # WAL files to keep; 0 keeps all.
    # Default: 5
    maxWals: 5

    # Interval at which etcd checks whether a downgrade has finished; 0 disables the check.
    # Default: 5s
    downgradeCheckTime: 5s

    # Database size at which the NOSPACE alarm stops writes. It must fit in memory. etcd logs a warning above 8GiB.
    # Default: 2GiB
    quotaBackendBytes: 2GiB

    # Whether `autoCompactionRetention` is a duration (`periodic`) or a number of revisions (`revision`).
    # Default: periodic
    autoCompactionMode: periodic

    # How much key history automatic compaction keeps: a duration like `1h` in mode `periodic`, or a number of
    # revisions like 1000 in mode `revision`. 0 keeps all history.
    # Default: 1h
    autoCompactionRetention: 1h

    # Number of revisions that a compaction deletes in one batch.
    # Default: 1000
    compactionBatchLimit: 1000

    # How long a compaction pauses between batches of deleted revisions.
    # Default: 10ms
    compactionSleepInterval: 10ms

    # Maximum time for which etcd batches operations before it commits them to its database file.
    # Default: 100ms
    backendBatchInterval: 100ms

    # Maximum number of operations that etcd batches before it commits them to its database file.
    # Default: 10000
    backendBatchLimit: 10000

    # How bbolt keeps track of free pages.
    # Default: map
    backendBboltFreelistType: map

    # Defragment the database at startup if that would free at least this many MiB; 0 means never.
    # Default: 0
    bootstrapDefragThresholdMiB: 0

    # Compare the data with the other members before serving clients.
    # Default: true; false for local members, which then restart faster
    initialCorruptCheck: true

    # Interval of full corruption checks between members, which are expensive; 0 disables them.
    # Default: 0s
    corruptCheckTime: 0s

    # Detect data corruption cheaply: the leader compares the hashes that the members compute during compaction.
    # Default: true; needs 3.5.5 or newer
    compactHashCheck: true

    # How often the leader compares the members' data hashes, if `compactHashCheck` is on.
    # Default: 1m
    compactHashCheckTime: 1m

    # Maximum size of a request. etcd logs a warning above 10MiB.
    # Default: 1.5MiB
    maxRequestBytes: 1.5MiB

    # Maximum number of operations in a transaction.
    # Default: 128
    maxTxnOps: 128

    # Maximum number of concurrent streams of a client connection.
    # Default: 4294967295
    maxConcurrentStreams: 4294967295

    # Minimum time that a client must wait between gRPC keepalive pings. Ignored with TLS.
    # Default: 5s
    grpcKeepaliveMinTime: 5s

    # Interval of etcd's keepalive pings to clients; 0 disables them. Ignored with TLS.
    # Default: 2h
    grpcKeepaliveInterval: 2h

    # Time without a response to a ping after which etcd closes the connection. Ignored with TLS.
    # Default: 20s
    grpcKeepaliveTimeout: 20s

    # Interval of progress notifications on idle watches, at least 100ms.
    # Default: 10m
    watchProgressNotifyInterval: 10m

    # Keep the remaining TTL of leases when the leader changes.
    # Default: false
    leaseCheckpoint: true

    # Keep the remaining TTL of leases across restarts; needs `leaseCheckpoint`.
    # Default: false
    leaseCheckpointPersist: true

    # Enable the gRPC gateway (JSON over HTTP) on the client URL. Patroni needs it. With `tls: false`, every web
    # page that is open on a machine with access to the client URL can write to it.
    # Default: true; false with `tls: false`, or with your own certificates and `auth: true`
    enableGrpcGateway: true

    # Report the member as not serving during a defragmentation, so that clients use other members.
    # Default: false
    stopGrpcServiceOnDefrag: false

    # Set SO_REUSEPORT on listeners, so that a port in use can be bound again.
    # Default: false
    socketReusePort: false

    # Set SO_REUSEADDR on listeners, so that an address in TIME_WAIT can be bound.
    # Default: false
    socketReuseAddress: false

    # TLS 1.2 cipher suites, for clients and members.
    # Default: the defaults of Go
    cipherSuites:
      - TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256
      - TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384

    # Minimum TLS version, for clients and members.
    # Default: TLS1.2
    tlsMinVersion: TLS1.2

    # Maximum TLS version, for clients and members.
    # Default: the newest version that Go supports
    tlsMaxVersion: TLS1.3

    # Type of etcd's auth tokens: `simple`, or `jwt,pub-key=…,priv-key=…,sign-method=…,ttl=…`.
    # Default: simple
    authToken: simple

    # TTL of etcd's `simple` authentication tokens, rounded up to seconds.
    # Default: 5m
    authTokenTtl: 5m

    # bcrypt cost of password hashes, 4 to 31.
    # Default: 10
    bcryptCost: 10

    # Host names that etcd accepts in the `Host` header of plain HTTP requests. gRPC is not affected.
    # Default: `localhost`, and the member's address and names
    hostWhitelist:
      - "*"

    # Accepted origins for cross-origin requests (CORS).
    # Default: ["*"]
    cors:
      - "*"

    # etcd's logging library. Only `zap`, the structured logger, is supported.
    # Default: zap
    logger: zap

    # Minimum log level.
    # Default: info
    logLevel: info

    # Log format: JSON or plain text.
    # Default: json
    logFormat: json

    # Detail level of etcd's metrics. `extensive` adds latency histograms of gRPC calls.
    # Default: basic
    metrics: basic

    # Serve Go profiling data at `/debug/pprof/` on the client URL.
    # Default: false
    enablePprof: false

    # Threshold above which etcd logs a warning that a request took too long to apply.
    # Default: 100ms
    warningApplyDuration: 100ms

    # Time after which a unary request is logged as slow.
    # Default: 300ms
    warningUnaryRequestDuration: 300ms

    # Send OpenTelemetry traces.
    # Default: false
    enableDistributedTracing: false

    # Host and port of the OpenTelemetry collector.
    # Default: localhost:4317
    distributedTracingAddress: localhost:4317

    # Service name in traces, the same for all members.
    # Default: etcd
    distributedTracingServiceName: etcd

    # Sampling rate of distributed tracing: how many of every million spans are recorded.
    # Default: 0
    distributedTracingSamplesPerMillion: 0

  # etcd's client port, for the target `ssh`.
  # Default: 2379
  # clientPort:

  # The port on which members listen for peer traffic (`ssh` target only).
  # Default: 2380
  # peerPort:

  # Over SSH: whether the client port listens on all interfaces, e.g. for a virtual IP address. Requires TLS.
  # Default: false
  # listenOnAllInterfaces:

  # For clusters deployed over SSH: folder on each machine for etcd's data directory (`data`) and earlier ones
  # (`old-data-*`). Before the first deploy, it must be missing, or empty and owned by root. It cannot be changed
  # later.
  # Default: /var/lib/etcd
  # dataDir:

  # Settings for hourly backups, or `false` to disable them. Local clusters have no hourly backups; use
  # `cdktf-etcd backup take`.
  # Default: the last 24 are kept, and one per day for 30 days
  # backup:

# TLS settings: `false` for plain HTTP, the names and lifetime of generated certificates, or paths of your own
# PEM files, which must already be on the machines.
# Default: mutual TLS with the certificates of `cdktf-etcd pki` in `pki/<name>`
tls:
  # Your own TLS files for serving clients, as paths on each member. Needs `tls.peer` and `tls.operator`.
  # Default: from `pki/<name>`
  client:
    # PEM file of the trusted CA, which is used to verify the certificates that clients or members present.
    caFile: /etc/etcd/tls/client-ca.crt

    # Path of the PEM certificate. `{member}` in the path is replaced with the member's name.
    certFile: /etc/etcd/tls/{member}.crt

    # PEM private key; `{member}` stands for the member's name.
    keyFile: /etc/etcd/tls/{member}.key

    # Common name in each member's `certFile`; `{member}` stands for the member's name. On AWS and over SSH, `auth:
    # true` gives this user the role `root`, which members need for backups.
    # Default: {member}
    # commonName:

  # Paths of your own peer TLS files on each member.
  # Default: from `pki/<name>`
  peer:
    # PEM file of the trusted CA, which is used to verify the certificates that clients or members present.
    caFile: /etc/etcd/tls/peer-ca.crt

    # Path of the PEM certificate. `{member}` in the path is replaced with the member's name.
    certFile: /etc/etcd/tls/{member}-peer.crt

    # PEM private key; `{member}` stands for the member's name.
    keyFile: /etc/etcd/tls/{member}-peer.key

  # Your own TLS files for `verify` and `status`, stored locally.
  # Default: from `pki/<name>`
  operator:
    # PEM file of the trusted CA, which is used to verify the certificates that clients or members present.
    caFile: /home/operator/etcd/client-ca.crt

    # Path of the PEM certificate. `{member}` in the path is replaced with the member's name.
    certFile: /home/operator/etcd/operator.crt

    # PEM private key; `{member}` stands for the member's name.
    keyFile: /home/operator/etcd/operator.key

  # More DNS names and IP addresses for the members' server certificates, e.g. those of a load balancer. Cannot be
  # combined with your own files.
  # Default: []
  # extraNames:

  # Lifetime of member and client certificates, from `1m` (one minute) to `3650d`. Renewal is due in the last
  # third of the lifetime, at most 30 days before expiry. Cannot be combined with your own certificate files.
  # Default: 1825d
  # lifetime:

# Settings for the target `local`.
# Default: loopback, client ports from 2379, peer ports from 2380
local:
  # Loopback address of all members.
  # Default: 127.0.0.1
  address: 127.0.0.1

  # Client port of the first member.
  # Default: 2379
  clientPort: 2379

  # Peer port of the first member.
  # Default: 2380
  peerPort: 2380

  # Port offset between consecutive local members, e.g. 2379, 2389, 2399.
  # Default: 10
  portStep: 10

  # Path of the etcd binary.
  # Default: from PATH or the cache, else downloaded
  etcdPath: /usr/local/bin/etcd

# Settings for AWS, needed for the target `aws`.
aws:
  # AWS region, e.g. `eu-central-1`.
  region: eu-central-1

  # Nitro-based EC2 instance type. Its architecture determines the AMI and the etcd tarball. The plan fails if it
  # has less memory than `etcd.settings.quotaBackendBytes`.
  # Default: m7g.large
  instanceType: m7g.large

  # CPU architecture of the instance type.
  # Default: from the name of the instance type
  architecture: arm64

  # Operating system of the members. The newest matching AMI is looked up in a public SSM parameter.
  # Default: amazon-linux-2023
  image: amazon-linux-2023

  # Additions to the members' cloud-init, e.g. for agents. User data is in the plan and the state: do not add
  # secrets.
  # Default: none
  cloudInit:
    # Files that are written before etcd is set up.
    # Default: none
    write_files:
      - # Absolute path of the file that cloud-init writes. Paths that etcd or cdktf-etcd use are not allowed.
        path: /etc/motd.d/etcd

        # Text of the file, which is written unchanged.
        content: This machine is a member of an etcd cluster.

        # File permissions as a quoted octal number. The file belongs to root.
        # Default: 0644
        permissions: "0644"

    # Packages that dnf or apt installs after etcd is set up. Their repository must be reachable.
    # Default: none
    packages:
      - amazon-cloudwatch-agent

    # Lines of a shell script that root runs once per instance, after `packages`. They must not reboot the machine
    # or stop etcd. A failure is printed on the console, and stops neither etcd nor the next command.
    # Default: none
    runcmd:
      - systemctl enable --now fstrim.timer

  # Each member's root volume.
  # Default: 8GiB gp3
  rootVolume:
    # Size of the root volume in whole GiB. It must be at least as large as the AMI.
    # Default: 8GiB
    size: 8GiB

  # A new or an existing VPC.
  # Default: a new VPC 10.40.0.0/16 with one /24 subnet in each of three availability zones
  network:
    # IPv4 range of the new VPC, /16 to /24.
    # Default: 10.40.0.0/16
    cidr: 10.50.0.0/16

    # Internet access of a new VPC: `none`, `nat` (one NAT gateway) or `public` (an internet gateway and an Elastic
    # IP per member). This is for outgoing connections; for incoming ones, see `clientAccess`.
    # Default: none
    internet: none

    # Subnets, one per availability zone. Members without an `address` are assigned to them in turn.
    # Default: one /24 (in a small VPC: /28) in each of three zones, usually a, b and c
    subnets:
      - # IPv4 range of the subnet, /16 to /28.
        cidr: 10.50.1.0/24

        # Availability zone of the subnet, in `aws.region`.
        availabilityZone: eu-central-1a

        # ID of an existing subnet; only with `network.vpcId`.
        # id:
      - cidr: 10.50.2.0/24
        availabilityZone: eu-central-1b
      - cidr: 10.50.3.0/24
        availabilityZone: eu-central-1c

    # ID of an existing VPC; requires `subnets` with IDs. Clients must be allowed explicitly.
    # Default: a new VPC
    # vpcId:

    # Route tables of an existing VPC to which a gateway endpoint for S3 is added.
    # Default: none; the subnets have access to S3 already
    # routeTableIds:

    # AWS services for which a new VPC gets interface endpoints, e.g. `kms` or `logs`. AWS charges for each endpoint
    # in each zone.
    # Default: `ssm` and `ssmmessages`, if `sessionManager` needs them
    # endpoints:

  # Clients that may connect to port 2379.
  # Default: all addresses in the new VPC
  clientAccess:
    # IPv4 ranges that may connect to the client port.
    # Default: the new VPC, unless `securityGroupIds` is given
    cidrs:
      - 10.50.0.0/16

    # Security groups that may connect to the client port.
    # Default: none
    securityGroupIds:
      - sg-0123456789abcdef0

    # Must be true if `cidrs` allows clients from `0.0.0.0/0`, or from any range larger than a /8.
    # Default: false
    openToEveryone: false

  # Who may scrape `etcd.metricsPort`, e.g. Prometheus; opens nothing else.
  # Default: only the clients
  metricsAccess:
    # IPv4 ranges that may connect to the metrics port, each no larger than a /8.
    # Default: none
    cidrs:
      - 10.60.0.0/24

    # Security groups that may connect to the metrics port.
    # Default: none
    securityGroupIds:
      - sg-0123456789abcdef1

  # Each member's data volume.
  # Default: 20GiB gp3, 3000 IOPS, 125 MiB/s
  dataVolume:
    # Size of each data volume in whole GiB. It needs at least twice `etcd.settings.quotaBackendBytes`, or 4.5 times
    # that quota with hourly backups. You can increase the size while etcd is running, but not decrease it.
    # Default: 20GiB
    size: 20GiB

    # Provisioned IOPS of each member's EBS data volume, within gp3's limits.
    # Default: 3000
    iops: 3000

    # Throughput in MiB/s, within the limits of gp3.
    # Default: 125
    throughputMiBps: 125

    # ARN of the KMS key that encrypts the data volumes. Aliases are rejected: EBS reports the key's ARN, so
    # Terraform would see a difference and replace the volume.
    # Default: the account's default EBS key
    kmsKeyId: arn:aws:kms:eu-central-1:111122223333:key/1234abcd-12ab-34cd-56ef-1234567890ab

    # Create a last snapshot when the volume is deleted, for example because its member was removed. AWS charges for
    # it until you delete it. To change this for existing volumes, deploy before you delete them.
    # Default: true
    # finalSnapshot:

  # The cluster's bucket for certificates, the etcd tarball, the members' status and the backups.
  # Default: a new bucket with its own KMS key
  bucket:
    # Name of the cluster's S3 bucket.
    # Default: `etcd-<name>-<account>-<region>`
    name: acme-etcd-full

    # ARN of the KMS key that encrypts the bucket. It cannot be set, changed or removed after the first deploy.
    # Default: a new key for this cluster
    kmsKeyId: arn:aws:kms:eu-central-1:111122223333:key/1234abcd-12ab-34cd-56ef-1234567890ab

  # `spread` puts each member on a different rack, with an EC2 placement group.
  # Default: spread
  placement: spread

  # EC2's termination protection. If enabled, plans that replace or destroy an instance fail, so deploy with
  # `false` first.
  # Default: false
  terminationProtection: true

  # Sets Terraform's `prevent_destroy` on data volumes and network interfaces. Plans fail if they would destroy
  # one or change a member's address, or if the `EtcdCluster` is gone from your stack. The bucket is also
  # protected. Before destroying the cluster, deploy once with `false`.
  # Default: true
  preventDestroy: true

  # Allows access to the members through AWS Systems Manager Session Manager: shell sessions and port forwarding.
  # A new VPC gets two interface endpoints in each zone, unless `network.internet` is `public`. In three zones of
  # eu-central-1, they cost 53 USD a month. Debian images need `false`, because they do not include the SSM Agent.
  # Default: true in a new VPC, false in an existing one
  sessionManager: true

  # CloudWatch alarms that report failed instances and missing backups, and reboot an instance that hangs. AWS
  # charges about 4 USD a month for three members.
  # Default: none
  alarms:
    # ARN of the SNS topic to notify, in `aws.region`. It must not be encrypted with the key `alias/aws/sns`.
    topicArn: arn:aws:sns:eu-central-1:111122223333:on-call

  # A private Route 53 zone with an address record for each member, and SRV records for etcd's DNS discovery.
  # Default: none; members are reached by their addresses
  dns:
    # Domain, e.g. `etcd.example.internal`; members get the names `<member>.<domain>`, which their certificates
    # contain.
    domain: etcd.example.internal

    # ID of an existing Route 53 private hosted zone.
    # Default: a new zone for the members' VPC
    zoneId: Z0123456789ABCDEFGHIJ

  # Stores Terraform's state in S3, with a lock file. Requires Terraform 1.10 or OpenTofu 1.10.
  # Default: a file in the project's folder
  state:
    # Name of an existing S3 bucket for the Terraform state. Versioning is recommended.
    bucket: acme-terraform-state

    # S3 key of the Terraform state file.
    # Default: `cdktf-etcd/<name>-aws.tfstate`
    key: etcd/full.tfstate

    # Region of the S3 bucket for the Terraform state.
    # Default: `aws.region`
    region: eu-central-1

    # ARN of a KMS key for the state.
    # Default: the bucket's own encryption
    kmsKeyId: arn:aws:kms:eu-central-1:111122223333:key/1234abcd-12ab-34cd-56ef-1234567890ab

  # Tags for all resources, in addition to cdktf-etcd's own tags. At most 45 tags, with letters, digits, spaces
  # and `_.:/=+-@`.
  # Default: {}
  tags:
    team: platform
    cost-center: "4711"

  # AMI of the members, instead of `image`. It must have cloud-init, systemd, python3 and curl.
  # Default: the newest one of `image`
  # amiId:

  # ARN of the IAM policy that is the permissions boundary of the members' roles. It must allow access to the
  # cluster's bucket and its KMS key.
  # Default: none
  # permissionsBoundary:

  # Path of the members' IAM roles and instance profiles, e.g. `/platform/`. Existing roles keep their path.
  # Default: /
  # rolePath:

  # ARNs of additional IAM policies for the members' roles, e.g. to encrypt Session Manager sessions with a KMS
  # key.
  # Default: none
  # rolePolicyArns:

# `true` enables etcd authentication, and creates the users of `root`, the operator and the members. `false`
# disables it, and `keep` leaves it as it is. If enabling it could lock out an application, or to disable it,
# run `cdktf-etcd roll` after `cdktf deploy`. With your own certificates, `true` turns the HTTP gateway off, and
# a new cluster needs `auth` or `clients`.
# Default: `true`; `keep` with `tls: false`, or with your own certificates and without `clients`
auth: keep

# Up to 500 applications, by name, e.g. `shop: { readWrite: [/shop/], read: [/prices/] }`. An entry can also
# have `password: true`, and `root: true` instead of prefixes. Each gets a certificate in `pki/`, and a user
# with exactly this access. With your own certificates, the name is the common name of the application's
# certificate. Deleting an entry deletes its user. Requires `auth: true` or `auth: keep`.
# Default: a deploy leaves the users of applications as they are
# clients:

# Ends `cdktf deploy` and `up` with a health check, which fails if the cluster is unhealthy or unreachable. The
# check needs the `operator` client key and network access to the members. Even with `false`, commands that
# start or change an existing cluster's members wait until it is healthy.
# Default: true
# postDeployCheck:

# Settings for deploying to your own machines with `target: ssh`.
# Default: those of your SSH configuration
# ssh:
