name: CI

on:
  push:
    branches: [main]
  pull_request:
  workflow_call:
    inputs:
      weekly:
        description: Update the npm packages first
        type: boolean
        default: false
      drills:
        description: The part of the drills to run instead of CI, such as 1/4
        type: string
        default: ""

permissions:
  contents: read

concurrency:
  group: ci-${{ github.workflow }}-${{ github.ref }}-${{ inputs.drills }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  ci:
    runs-on: ubuntu-24.04
    # CI takes about 40 minutes. The rest is for an empty cache, and for the second run of a failed file.
    # A part of the drills takes one to three hours.
    timeout-minutes: ${{ inputs.drills && 300 || 90 }}
    container:
      # The tests build their machines from the Debian mirror in apt's sources, which Ubuntu does not have.
      image: node:24-bookworm
      # The machines need mounts, namespaces, and loop devices that appear after the container has started.
      options: --privileged --init
      volumes:
        - /dev:/dev
        # The machines' overlays cannot be stored on the container's own overlay.
        - /tmp
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
          # The drill package-update needs the tags.
          fetch-depth: 0
      - uses: hashicorp/setup-terraform@v3
        with:
          terraform_version: 1.11.4
          terraform_wrapper: false
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
          micromamba-binary-path: /usr/local/bin/micromamba
      - uses: actions/cache@v4
        with:
          # etcd, the AWS provider, tools, and the images of the machines.
          path: |
            ~/.cache/cdktf-etcd
            ~/.npm
          key: ci-${{ hashFiles('package-lock.json', 'test/support/*.ts', 'test/support/vitest/*-setup.ts', 'test/support/lab/image/**', 'test/support/aws/python.ts', 'test/support/python-locks/*.txt') }}
      - name: Update the npm packages
        if: inputs.weekly
        # .ci/quick-start tests the latest commit. This one is never pushed.
        run: |
          npm update --package-lock-only
          git config --global --add safe.directory "$PWD"
          git --no-pager diff package-lock.json
          git -c user.name=CI -c user.email=ci@example.com commit --allow-empty --all --message "Update the packages"
      - run: .ci/run
        if: ${{ !inputs.drills }}
      - run: .ci/install && npm ci --include=dev && npm run drills -- --shard "$SHARD"
        if: inputs.drills
        env:
          SHARD: ${{ inputs.drills }}
