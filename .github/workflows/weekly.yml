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
      - uses: actions/checkout@de0fac2e4500dabe0009e67214ff5f5447ce83dd # v6.0.2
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
      - uses: actions/checkout@de0fac2e4500dabe0009e67214ff5f5447ce83dd # v6.0.2
        with:
          persist-credentials: false
          fetch-depth: 0 # a check may build the previous release
      # The checks mount file systems, and create network namespaces and cgroups.
      - run: make in-container GOALS='verify CHECKS=${{ matrix.check }} FULL=1' DOCKER_OPTIONS='--privileged --cgroupns=host'
      - if: always()
        uses: actions/upload-artifact@ea165f8d65b6e75b540449e92b4886f43607fa02 # v4.6.2
        with:
          name: ${{ matrix.check }}
          path: build/verify
