# docs/internals/releasing.md has the steps around this workflow. Users verify signatures against this file's name, so keep it.
name: Release

on:
  push:
    tags: ["v[0-9]*"]
  # A tag can't be taken back, so the same checks can run before it exists. Such a run publishes nothing.
  workflow_dispatch:
    inputs:
      version:
        description: "The tag that this commit is to get, such as v0.12.0"
        required: true

permissions:
  contents: read

env:
  IMAGE: ${{ vars.IMAGE }}
  VERSION: ${{ inputs.version || github.ref_name }}

jobs:
  tests:
    uses: ./.github/workflows/tests.yml
    with:
      no-skips: true

  build:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          fetch-depth: 0 # with the resolver's tag
          persist-credentials: false
      - uses: ./.github/actions/setup
      - run: .ci/as-root .ci/release "$VERSION" -image "$IMAGE"
      - uses: actions/upload-artifact@bbbca2ddaa5d8feaa63e36b76fdaad77386f024f # v7.0.0
        with:
          name: tested
          path: dist/SHA256SUMS
          if-no-files-found: error

  # Only this job may write and sign, and it runs no test.
  publish:
    if: github.event_name == 'push'
    needs: [tests, build]
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    permissions:
      contents: write # creates the draft of the release
      packages: write # pushes the image, if IMAGE is in GitHub's own registry
      id-token: write # signs without a stored key
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: ./.github/actions/setup
      - uses: actions/download-artifact@3e5f45b2cfb9172054b4087a40e8e0b5a5461e7c # v8.0.1
        with:
          name: tested
          path: dist
      - run: .ci/publish "$VERSION"
        env:
          GH_TOKEN: ${{ github.token }}
          # Only GitHub's own registry may get the token of this job.
          REGISTRY_USER: ${{ startsWith(vars.IMAGE, 'ghcr.io/') && github.actor || secrets.REGISTRY_USER }}
          REGISTRY_PASSWORD: ${{ startsWith(vars.IMAGE, 'ghcr.io/') && github.token || secrets.REGISTRY_PASSWORD }}
