# A tag vX.Y.Z builds, tests and publishes that version. scripts/release.sh lists the results.
# Only the last step publishes. A manual run is a rehearsal, without that step and the attestations.
# If a job fails on arm64, the release goes on without that architecture.
name: release

on:
  push:
    tags: ["v[0-9]+.[0-9]+.[0-9]+"]
  workflow_dispatch:

permissions:
  contents: read

jobs:
  files:
    strategy:
      fail-fast: false
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
    runs-on: ${{ matrix.runner }}
    continue-on-error: ${{ endsWith(matrix.runner, '-arm') }}
    timeout-minutes: 130
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - if: github.event_name == 'push'
        run: make release-tag
      - run: make in-container GOALS='dist-test release-files' DOCKER_OPTIONS=--privileged
        timeout-minutes: 120 # a step that times out fails, but a job that does is cancelled
      - uses: actions/upload-artifact@cf430e030ddbb5b0abf93d22962f4752f3646cd9 # v7.0.2
        with:
          name: files-${{ matrix.runner }}
          path: build/release/
          if-no-files-found: error

  image:
    needs: files
    strategy:
      fail-fast: false
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
    runs-on: ${{ matrix.runner }}
    continue-on-error: ${{ endsWith(matrix.runner, '-arm') }}
    timeout-minutes: 40
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: actions/download-artifact@9000827ccba6bdab643e8b6fd33ac0654aef8333 # v8.0.2
        with:
          name: files-${{ matrix.runner }}
          path: build/release
      - run: make release-image
        timeout-minutes: 30
      # Only an architecture with both files and images is published.
      - uses: actions/upload-artifact@cf430e030ddbb5b0abf93d22962f4752f3646cd9 # v7.0.2
        with:
          name: complete-${{ matrix.runner }}
          path: |
            build/release/
            build/images/

  publish:
    needs: image
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    concurrency: publish # two versions must not both take themselves for the newest
    permissions:
      attestations: write
      contents: write
      id-token: write
      packages: write
    env:
      # A private repository can attest only on GitHub Enterprise Cloud. There, set the variable ATTEST to true.
      ATTEST: ${{ github.event_name == 'push' && (!github.event.repository.private || vars.ATTEST == 'true') }}
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: actions/download-artifact@9000827ccba6bdab643e8b6fd33ac0654aef8333 # v8.0.2
        with:
          pattern: complete-*
          merge-multiple: true
          path: build
      - id: stage
        run: make release-stage
      - if: env.ATTEST == 'true'
        uses: actions/attest-build-provenance@4d101475d8b20a2381f78447822ac1eab6504dd8 # v4.2.2
        with:
          subject-path: build/release/*
      - if: env.ATTEST == 'true'
        uses: actions/attest-build-provenance@4d101475d8b20a2381f78447822ac1eab6504dd8 # v4.2.2
        with:
          subject-name: ${{ steps.stage.outputs.image }}
          subject-digest: ${{ steps.stage.outputs.digest }}
      - if: env.ATTEST == 'true'
        uses: actions/attest-build-provenance@4d101475d8b20a2381f78447822ac1eab6504dd8 # v4.2.2
        with:
          subject-name: ${{ steps.stage.outputs.image }}
          subject-digest: ${{ steps.stage.outputs.etcd-digest }}
      - if: github.event_name == 'push'
        run: make release
        env:
          GH_TOKEN: ${{ github.token }}
