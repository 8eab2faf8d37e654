name: suite

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

jobs:
  suite:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    strategy:
      fail-fast: false
      matrix:
        goal: [lint test, test-rest, dist-test]
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      # The tests mount file systems and create network namespaces.
      - run: make in-container GOALS='${{ matrix.goal }}' DOCKER_OPTIONS=--privileged

  # The README's commands as a new user runs them: without a container, with sudo, and on the system's packages.
  quick-start:
    strategy:
      fail-fast: false
      matrix:
        system: [ubuntu-24.04, ubuntu-latest] # actionlint does not know ubuntu-26.04 yet
    runs-on: ${{ matrix.system }}
    timeout-minutes: 45
    env:
      CONTAINER: none # the fallback to Docker would hide a failure
    defaults:
      run:
        working-directory: My Projects/phalanx
    steps:
      - run: git config --global core.autocrlf true
        working-directory: .
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
          path: My Projects/phalanx
      - name: Install GCC, CMake and Python, which this user has
        run: |
          docker build --file .ci/Dockerfile --target installer --output "$RUNNER_TEMP" .
          sudo env PATH="$RUNNER_TEMP:$PATH" scripts/toolchain.sh
      - run: make run
      - run: make test
