# Users get newer packages than package-lock.json has, and lib/client patches private parts of etcd3 and gRPC.
name: Weekly

on:
  schedule:
    - cron: "17 3 * * 1"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  ci:
    uses: ./.github/workflows/ci.yml
    with:
      weekly: true

  # On two cores, all drills take up to seven hours, and GitHub ends a job after six.
  drills:
    strategy:
      fail-fast: false
      matrix:
        shard: [1/4, 2/4, 3/4, 4/4]
    uses: ./.github/workflows/ci.yml
    with:
      weekly: true
      drills: ${{ matrix.shard }}

  # A job of its own, so that the tests run even if it fails.
  etcd-releases:
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - run: npm run pin-releases
      - name: Fail if etcd has a new release (see "Release" in docs/CONTRIBUTING.md)
        run: git diff --exit-code lib/cluster/etcd-releases.json

  # CI runs only a part of these tests with the oldest Node.
  oldest-node:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-node@v5
        with:
          node-version: 20
      - run: npm test

  macos:
    runs-on: macos-latest
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-node@v5
        with:
          node-version: 24
      - run: npm run local
      # One test is only for Linux, and a skipped test fails the run if CI is set.
      - run: env -u CI npm test
      - name: Back up and restore
        env:
          CDKTF_ETCD_CLUSTER: examples/local.yaml
        run: |
          bin/cdktf-etcd etcdctl put /app/colour green
          bin/cdktf-etcd backup take
          bin/cdktf-etcd etcdctl put /app/colour red
          bin/cdktf-etcd restore --yes
          bin/cdktf-etcd etcdctl get /app/colour | grep -x green
          bin/cdktf-etcd down
      - uses: hashicorp/setup-terraform@v3
        with:
          terraform_version: 1.11.4
          terraform_wrapper: false
      - run: bin/cdktf-etcd pki init
      - run: npx cdktf synth
