#!/usr/bin/env bash
# Run tests, and say at the end what was skipped and why.
#
#   scripts/test.sh quick [ARGUMENT...]    the tests of `make test`
#   scripts/test.sh all [ARGUMENT...]      all tests, on the distribution build
#   scripts/test.sh release [ARGUMENT...]  all tests, those with real processes on what `make archive` built
#   scripts/test.sh ARGUMENT...            arguments go to ctest: scripts/test.sh -R '^unit/'
#
# build/test-times.tsv then has the CPU time and the duration of each test and each real-process case.
set -euo pipefail

cd "$(dirname "${BASH_SOURCE[0]}")/.."
# A failure must be reproducible. `make soak` and tests started by hand draw fresh seeds.
export PHALANX_SEED=${PHALANX_SEED:-1}
export TEST_SEED=${TEST_SEED:-$PHALANX_SEED}
export TEST_TIMES=$PWD/build/test-times.tsv
: >"$TEST_TIMES"

# Some tests read the messages of Bash and other tools.
export LC_ALL=C.UTF-8 LANGUAGE=

# The tests must reach neither the caller's own cluster nor a proxy.
unset PHALANX_{ADDR,CONTEXT,USER,TOKEN} "${!PHALANX_TLS@}" {PHALANX_,}CLUSTER_KEY{,_FILE} BACKUP_{URL,KEY,KEY_FILE} "${!AWS_@}"
export GOENV=${GOENV:-${XDG_CONFIG_HOME:-${HOME:-}/.config}/go/env} # Go keeps the caller's settings
export XDG_CONFIG_HOME=$PWD/build/test-config # the CLI finds no saved context
export no_proxy=localhost,127.0.0.1,::1,${no_proxy:-${NO_PROXY:-}}

summary=
case ${1:-} in
    quick) set -- -LE '^(integration|stress|planted|model|mounts)$' "${@:2}" ;;
    all)
        summary="The real processes were the distribution build's. With micromamba, \`make test-all\` tests the release build."
        set -- -LE '^quick$' "${@:2}"
        ;;
    release)
        summary="The real processes were the release build's."
        scripts/dist/for_tests.sh
        export TEST_PROGRAMS=$PWD/build/dist/tested/bin
        set -- -LE '^quick$' "${@:2}"
        ;;
esac

status=0
# test/schedule/CMakeLists.txt explains which tests share the nine slots.
ctest --test-dir build --output-on-failure --no-tests=error \
    -j9 --resource-spec-file "$PWD/test/schedule/slots.json" "$@" || status=$?

LC_ALL=C sort -rn -o "$TEST_TIMES" "$TEST_TIMES"
LC_ALL=C awk 'NF == 3 { sum += $1 } END { printf "CPU time: %d s; see build/test-times.tsv\n", sum }' "$TEST_TIMES"
[ -z "$summary" ] || echo "$summary"

# A test says "skipped NAME: why"; Python's unittest "NAME ... skipped 'why'".
awk '/^[0-9]+\/[0-9]+ Testing: / { test = $3 }
    /^skipped|\.\.\. skipped |^\[  SKIPPED \] [a-z_]+$/ { reasons[++count] = "  " test ": " $0 }
    END {
        if (count) print "\nSkipped, as this machine lacks something:"
        for (i = 1; i <= count; i++) print reasons[i]
        if (count && ENVIRON["CI"] == "true") { print "CI=true allows no skipped test."; exit 1 }
    }' build/Testing/Temporary/LastTest.log || status=1
exit $status
