# Pull requests and main get the quick checks. Once a week, everything runs.
name: ci

on:
  pull_request:
  push:
    branches: [main]
  schedule:
    - cron: "17 3 * * 1"
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: ${{ github.event_name }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  # These run without root, so they skip the tests that need it, or a tool that the runner lacks.
  quick:
    if: github.event_name == 'pull_request' || github.event_name == 'push'
    name: ${{ matrix.name }}
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    strategy:
      fail-fast: false
      matrix:
        include:
          - {name: test, targets: test}
          - {name: lint, targets: lint lint-js}
          - {name: race, targets: test-race}
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-go@v6
        id: go
        with:
          go-version: "1.27"
          check-latest: true
          cache: false # it would be one cache for all jobs, which compile with different flags
      - uses: actions/setup-node@v7
        if: matrix.name == 'lint'
        with:
          node-version: "26"
      - uses: actions/cache@v5
        with:
          path: |
            ~/.cache/go-build
            ~/go/pkg/mod
          key: ${{ matrix.name }}-${{ steps.go.outputs.go-version }}-${{ hashFiles('**/go.sum') }}
      - name: Let the tests configure their network namespaces
        run: sudo sysctl kernel.apparmor_restrict_unprivileged_userns=0
      - run: make -k ${{ matrix.targets }}

  everything:
    if: github.event_name == 'schedule' || github.event_name == 'workflow_dispatch'
    runs-on: ubuntu-24.04
    timeout-minutes: 240
    strategy:
      fail-fast: false
      matrix:
        # .ci/run installs the tools, and makes a test fail that lacks something. So does vuln without its database.
        command: [.ci/run, .ci/run release-check, .ci/run vuln]
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0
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
      - run: sudo env PATH="$PATH" ${{ matrix.command }}
