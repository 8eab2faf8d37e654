#!/usr/bin/env bash
# Runs the integration tests on another build's programs, four at a time.
#
#   run.sh BIN LOGS    what the folder BIN lacks is copied from build/bin; logs go to the folder LOGS
#
# TESTS is a regular expression that selects test files.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.."

mkdir -p "$2"
bin=$(realpath "$1")
export PHALANX_SERVER=$bin/phalanx-server PHALANX_CLI=$bin/phalanx PYTHONDONTWRITEBYTECODE=1 LOGS=$2
# Tests look for their own programs beside the server.
for program in build/bin/*; do
    [ -e "$bin/${program##*/}" ] || cp "$program" "$bin"
done

run_one() { # script; 77 means skipped
    local log=$LOGS/${1##*/}.log TIMEFORMAT='%0R s, CPU %0U+%0S s'
    { time python3 "$1"; } >"$log" 2>&1 || [ $? -eq 77 ] || {
        echo "FAILED $1: see $log"
        grep -A40 '^Traceback' "$log" || tail -40 "$log" # a hosted runner discards the file
        return 1
    }
    echo "$1: $(grep -c '^ok ' "$log") ok in $(tail -1 "$log")"
    grep '^skipped ' "$log" || true
}
export -f run_one
printf '%s\n' test/integration/*_test.py | grep -E "${TESTS:-}" | xargs -P4 -I{} bash -c 'run_one {}'
