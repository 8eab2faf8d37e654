#!/usr/bin/env bash
# Runs a test, and appends its CPU time and its duration in seconds to the file TEST_TIMES, if that is set.
#
#   timed.sh NAME COMMAND...
#
# ctest cannot pass arguments to a test, so `make flakes` selects its cases with words NAME:CASE in TEST_CASES.
for selected in ${TEST_CASES:-}; do
    [ "${selected%%:*}" != "$1" ] || set -- "$@" "${selected#*:}"
done
[ -n "${TEST_TIMES:-}" ] || exec "${@:2}"
exec 3>&1 4>&2
TIMEFORMAT='%U %S %R'
times=$({ time "${@:2}" >&3 2>&4 3>&- 4>&-; } 2>&1)
status=$?
LC_ALL=C awk -v name="$1" 'END { printf "%.2f\t%.2f\t%s\n", $1 + $2, $3, name }' <<<"${times//,/.}" >>"$TEST_TIMES"
[ $status -le 128 ] || echo "$1 was killed by SIG$(kill -l $status)" >&2
exit $status
