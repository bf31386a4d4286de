# A tag such as v1.2.0 makes a release. docs/contributing/releasing.md has the steps before and after it.
name: release

on:
  push:
    tags: ["v[0-9]*"]

permissions:
  contents: write
  packages: write

defaults:
  run:
    shell: bash # with pipefail

jobs:
  check:
    runs-on: ubuntu-24.04
    timeout-minutes: 240
    permissions:
      contents: read
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # the earlier releases are built from the history
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version: "1.27"
          check-latest: true
          cache: false
      - uses: actions/setup-node@v7
        with:
          node-version: "26"
      - uses: mamba-org/setup-micromamba@v3
      - name: Remove Helm 3, so that .ci/run installs Helm 4
        run: sudo rm -f "$(command -v helm)"
      - name: Look for known vulnerabilities
        run: make vuln
        env:
          HAREPOST_TEST_STRICT: "true" # an unreachable database fails
      - name: Run make release-check, after installing its tools
        run: sudo env PATH="$PATH" .ci/run release-check

  release:
    needs: check
    runs-on: ubuntu-24.04 # has buildah, helm and gh
    timeout-minutes: 90
    env:
      TAG: ${{ github.ref_name }}
      # The repository of the image, with its registry. Without it, nothing is pushed.
      IMAGE: ${{ vars.IMAGE }}
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version: "1.27"
          check-latest: true
          cache: false

      - name: Check the tag
        run: tools/release.sh notes "$TAG"
      - name: Test the program that is shipped
        run: |
          make build
          HAREPOST_TEST_PROGRAM="$PWD/bin/harepost" CGO_ENABLED=0 go test -trimpath -pgo=off -gcflags=all=-dwarf=false ./test/smoke
      - name: Build the archives, the image and the chart
        run: tools/release.sh build "$TAG"

      - name: Push the image and the chart
        if: env.IMAGE != ''
        env:
          REGISTRY_USER: ${{ vars.REGISTRY_USER || github.actor }}
          REGISTRY_TOKEN: ${{ secrets.REGISTRY_TOKEN || github.token }}
        run: tools/release.sh push "$TAG"
      - name: Publish the release
        env:
          GH_TOKEN: ${{ github.token }}
        run: tools/release.sh notes "$TAG" | gh release create "$TAG" --verify-tag --title "Harepost ${TAG#v}" --notes-file - out/dist/*
