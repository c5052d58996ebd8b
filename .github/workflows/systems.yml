# The quick tests and the tour on real Windows and macOS. ci.yml covers Linux.
name: systems
on:
  push:
    branches: [main]
  pull_request:
  workflow_dispatch:
permissions:
  contents: read
defaults:
  run:
    shell: bash
jobs:
  quick:
    strategy:
      fail-fast: false
      matrix:
        os: [windows-latest, macos-latest]
    runs-on: ${{ matrix.os }}
    timeout-minutes: 45
    steps:
      - name: Keep the line ends of test data
        run: git config --global core.autocrlf false
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - uses: actions/setup-go@v5
        with:
          go-version-file: go.mod
      - name: Tour
        run: |
          program="$RUNNER_TEMP/p2pnode$(go env GOEXE)"
          go build -o "$program" ./cmd/p2pnode
          go test -tags campaign ./testground/internal/campaign/tour -tour.program "$program" -tour.peer "$program"
      - name: Quick tests
        if: ${{ !cancelled() && runner.os == 'macOS' }}
        run: go test -timeout 30m ./...
      - name: Quick tests of files and sockets # the scripts of the command line need Unix
        if: ${{ !cancelled() && runner.os == 'Windows' }}
        run: xargs go test -timeout 30m <testground/internal/campaign/tour/wine/packages.txt
