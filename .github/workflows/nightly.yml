# The campaigns that cover what .ci/run leaves out, and fit a hosted machine. Each night has new seeds.
name: nightly
on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:
permissions:
  contents: read
jobs:
  campaign:
    name: ${{ matrix.name }}
    strategy:
      fail-fast: false
      matrix:
        name: [tests, habits, windows, arm]
    runs-on: ubuntu-latest
    container:
      image: golang:1.27-bookworm
      options: --privileged --init --shm-size=4g --volume /dev:/dev
    timeout-minutes: 240
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0 # the release is built from the history
          persist-credentials: false
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: apt-get update && apt-get install -y --no-install-recommends $(go run ./testground campaign -debian ${{ matrix.name }})
      - run: go run ./testground campaign ${{ matrix.name }}
