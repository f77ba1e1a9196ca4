# Publishes the package for a tag. See "Release" in docs/CONTRIBUTING.md.
name: Release

on:
  push:
    tags: ["v[0-9]+.[0-9]+.[0-9]+"]

permissions:
  contents: read

jobs:
  ci:
    uses: ./.github/workflows/ci.yml

  pack:
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    outputs:
      sha256: ${{ steps.pack.outputs.sha256 }}
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-node@v5
        with:
          node-version: 24
      - name: Check that the tag matches the version
        run: |
          version="$(node --print 'require("./package.json").version')"
          if [ "$GITHUB_REF_NAME" != "v$version" ]; then
            echo "::error::the tag is $GITHUB_REF_NAME, but package.json has the version $version"
            exit 1
          fi
      - run: npm ci --include=dev --ignore-scripts
      - name: Pack
        id: pack
        # npm accepts provenance only if `repository` names the repository that built the package.
        run: |
          npm pkg set repository.type=git "repository.url=git+$GITHUB_SERVER_URL/$GITHUB_REPOSITORY.git"
          npm pack
          mv cdktf-etcd-*.tgz package.tgz
          echo "sha256=$(sha256sum package.tgz)" >>"$GITHUB_OUTPUT"
      - run: npx --yes publint@0.3.25 run --strict package.tgz
      - run: npx --yes @arethetypeswrong/cli@0.18.5 package.tgz
      - uses: actions/upload-artifact@v4
        with:
          name: package
          path: package.tgz

  # Only this job has credentials, so it runs no code of the project or its dependencies.
  publish:
    needs: [ci, pack]
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    environment: npm
    permissions:
      id-token: write
    steps:
      - uses: actions/setup-node@v5
        with:
          # Trusted publishing needs npm 11.5.1 or newer: https://docs.npmjs.com/trusted-publishers
          node-version: 24
      - uses: actions/download-artifact@v4
        with:
          name: package
      - name: Check that the tarball is unchanged
        run: echo "$SHA256" | sha256sum --check
        env:
          SHA256: ${{ needs.pack.outputs.sha256 }}
      # The trusted publisher must allow `npm publish`, not only staging.
      - run: npm publish ./package.tgz --provenance --access public --ignore-scripts
