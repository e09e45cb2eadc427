name: CI

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:
  workflow_call:

permissions:
  contents: read

concurrency:
  group: ${{ github.event_name }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

# The tests need root, network namespaces, loop devices and Debian's packages,
# so they run in a privileged Debian container. The upgrade tests build earlier
# releases from the git history, so the clone is complete.
jobs:
  test:
    if: github.event_name == 'push' || github.event_name == 'pull_request'
    runs-on: ubuntu-latest
    timeout-minutes: 120
    container:
      image: debian:12
      options: --privileged --init
    steps:
      - name: Install git
        run: |
          apt-get -qq update
          apt-get -qq -y --no-install-recommends install ca-certificates git
          git config --system --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: actions/cache@v4
        with:
          path: ~/.cache/flotilla
          key: releases-${{ hashFiles('tests/harness/release.py') }}
      # Some tests need direct I/O, which the container's own file system lacks.
      - run: TMPDIR="$RUNNER_TEMP" .ci/run

  test-all:
    if: github.event_name == 'schedule' || github.event_name == 'workflow_dispatch'
    runs-on: ubuntu-latest
    # One job for all parts would come close to GitHub's limit of six hours.
    timeout-minutes: 360
    strategy:
      fail-fast: false
      matrix:
        kind: [compute, cluster, alone, benchmark]
    container:
      image: debian:12
      # The image tests start Docker, whose storage cannot be on an overlay.
      options: --privileged --init --volume /var/lib/docker
    steps:
      - name: Install git and make
        run: |
          apt-get -qq update
          apt-get -qq -y --no-install-recommends install ca-certificates curl git make
          git config --system --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0
          persist-credentials: false
      # Debian 12's Go and Rust are too old for the foreign clients.
      - uses: actions/setup-go@v5
        with:
          go-version-file: tests/compat/programs/sarama/go.mod
          cache: false
      - uses: dtolnay/rust-toolchain@stable
      # The tests download S3 servers, Helm and Kubernetes with it.
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - run: TMPDIR="$RUNNER_TEMP" make test-all PART=${{ matrix.kind }}
