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
  tests:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          fetch-depth: 0 # the tests of upgrades build earlier releases
          persist-credentials: false
      - uses: ./.github/actions/setup
      - run: .ci/as-root env NO_SKIPS=${{ inputs.no-skips }} .ci/run
