# This workflow only calls the project's scripts, so each failure can be repeated on any Debian machine.
name: test

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: ${{ github.event_name }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    container:
      image: debian:12
      options: --privileged --init --shm-size=1g # Some tests create network namespaces and mount file systems.
    strategy:
      fail-fast: false
      matrix:
        part: [1, 2, 3]
    env:
      SCOPE: ${{ (github.event_name == 'push' || github.event_name == 'pull_request') && '--ci' || '--all' }}
      CI: "false" # A container cannot run systemd's tests. The summary then names them, and the run goes on.
    steps:
      - run: apt-get update && apt-get install --yes --no-install-recommends ca-certificates git zstd
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0 # The tests build released versions.
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: mamba-org/setup-micromamba@v2 # scripts/setup installs the compilers and MySQL with it.
      - uses: actions/cache@v4
        with:
          path: ~/.cache
          key: part-${{ matrix.part }}-${{ github.sha }}
          restore-keys: part-${{ matrix.part }}-
      - run: scripts/test "$SCOPE" --part ${{ matrix.part }}/3
      - if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: logs-${{ matrix.part }}
          path: build/results/logs
