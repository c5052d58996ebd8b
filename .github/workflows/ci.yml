# Each part of .ci/run, on a machine of its own. systems.yml covers Windows and macOS, and nightly.yml runs campaigns.
name: ci
on:
  push:
    branches: [main]
  pull_request:
  workflow_dispatch:
permissions:
  contents: read
jobs:
  linux:
    name: ${{ matrix.part }}
    strategy:
      fail-fast: false
      matrix:
        part: [test, lint, race, interop, sim]
    runs-on: ubuntu-latest
    container:
      # The script installs Debian's packages by name. Tests of power loss and NAT mount disks and make namespaces.
      image: golang:1.27-bookworm
      options: --privileged --init --shm-size=4g --volume /dev:/dev
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - uses: actions/setup-node@v4
        with:
          node-version: 26
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: bash .ci/run ${{ matrix.part }}
