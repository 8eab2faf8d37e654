name: weekly

on:
  schedule:
    - cron: "43 3 * * 6"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  rows:
    runs-on: ubuntu-24.04
    timeout-minutes: 5
    outputs:
      names: ${{ steps.table.outputs.names }}
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - id: table
        shell: bash # with pipefail
        run: make verify CHECKS=list | jq -Rnr '"names=\([inputs | split(" ")[0]])"' >>"$GITHUB_OUTPUT"

  verify:
    needs: rows
    runs-on: ubuntu-24.04
    timeout-minutes: 360
    strategy:
      fail-fast: false
      matrix:
        check: ${{ fromJSON(needs.rows.outputs.names) }}
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
          fetch-depth: 0 # a check may build the previous release
      # The checks mount file systems, and create network namespaces and cgroups.
      - run: make in-container GOALS='verify CHECKS=${{ matrix.check }} FULL=1' DOCKER_OPTIONS='--privileged --cgroupns=host'
      - if: always()
        uses: actions/upload-artifact@cf430e030ddbb5b0abf93d22962f4752f3646cd9 # v7.0.2
        with:
          name: ${{ matrix.check }}
          path: build/verify
