#!/usr/bin/env bash
# Run the tests of the release build, and say at the end what was
# skipped and why. Arguments go to ctest: scripts/test.sh -R '^unit/'.
set -euo pipefail

cd "$(dirname "${BASH_SOURCE[0]}")/.."
# A failure must be reproducible. `make soak` and tests started by hand draw fresh seeds.
export PHALANX_SEED=${PHALANX_SEED:-1}
export TEST_SEED=${TEST_SEED:-$PHALANX_SEED}
status=0
# test/schedule/CMakeLists.txt explains which tests share the nine slots.
ctest --test-dir build --output-on-failure --no-tests=error \
    -j9 --resource-spec-file "$PWD/test/schedule/slots.json" "$@" || status=$?

# A test says "skipped NAME: why"; Python's unittest "NAME ... skipped 'why'".
awk '/^[0-9]+\/[0-9]+ Testing: / { test = $3 }
    /^skipped|\.\.\. skipped |^\[  SKIPPED \] [a-z_]+$/ { reasons[++count] = "  " test ": " $0 }
    END {
        if (count) print "\nSkipped, as this machine lacks something:"
        for (i = 1; i <= count; i++) print reasons[i]
        if (count && ENVIRON["CI"] == "true") { print "CI=true allows no skipped test."; exit 1 }
    }' build/Testing/Temporary/LastTest.log || status=1
exit $status
