name: Tests

on:
  push:
    branches: [main]
  pull_request:
  workflow_call:
    inputs:
      no-skips:
        description: "Whether a skipped check is a failure"
        type: boolean

permissions:
  contents: read

concurrency:
  group: tests-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  checks:
    name: ${{ matrix.checks }}
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    strategy:
      fail-fast: false
      matrix:
        checks: [tests long, quick computing, waiting, race]
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          fetch-depth: 0 # the tests of upgrades build earlier releases
          persist-credentials: false
      - uses: ./.github/actions/setup
      # Pull requests read the cache that main has written. A release must not depend on what
      # another run has left.
      - if: ${{ !inputs.no-skips }}
        uses: actions/cache@27d5ce7f107fe9357f9df03efb73ab90386fccae # v5.0.5
        with:
          path: /var/tmp/go-build
          key: go-build ${{ matrix.checks }} ${{ hashFiles('.go-version', '.ci/race', '**/go.sum') }}
      # In a user namespace, root can write only its own files. So both directories are root's,
      # and outside the runner's home.
      - run: sudo mkdir -p /var/tmp/go-build && sudo chown -R root:root /var/tmp/go-build
      - run: >-
          .ci/as-root env NO_SKIPS=${{ inputs.no-skips }} GOCACHE=/var/tmp/go-build
          TEST_RECORDS=/var/tmp/records .ci/run ${{ matrix.checks }}
      - uses: actions/upload-artifact@bbbca2ddaa5d8feaa63e36b76fdaad77386f024f # v7.0.0
        with:
          name: records ${{ matrix.checks }}
          path: /var/tmp/records
          if-no-files-found: ignore # race writes none
          overwrite: true # when a job is run again
          retention-days: 7

  # This job has the verdict. It runs after a failure too, because a branch's protection takes a
  # skipped job for a success.
  tests:
    needs: checks
    if: always()
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    steps:
      - run: test "$RESULT" = success
        env:
          RESULT: ${{ needs.checks.result }}
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: ./.github/actions/setup
      - uses: actions/download-artifact@3e5f45b2cfb9172054b4087a40e8e0b5a5461e7c # v8.0.1
        with:
          pattern: records *
          path: bin/records
      - run: env NO_SKIPS=${{ inputs.no-skips }} TEST_RECORDS=bin/records .ci/run audit
