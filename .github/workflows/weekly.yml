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
