#!/usr/bin/env bash
# Each planted bug must be caught by the directed test that catchers.txt names, every time.
#
#   plants.sh build-folder           what `make test-rest` runs
#   plants.sh build-folder seeds     and after how many seeds a simulation catches it, if it does
#
# Four bugs lie in the simulators' own disk and nodes: those are for seeds alone.
set -euo pipefail

build=$(realpath "$1")
seeds=${2:-0}
for_seeds_alone=' forget_answers snapshot_forgets copy_keeps_its_identity stale_conversion_is_kept '
missed=0
ulimit -c 0
# A failed test keeps its data, and these tests are meant to fail.
TMPDIR=$(mktemp -d)
export TMPDIR
trap 'rm -rf "$TMPDIR"' EXIT
cd "$(dirname "${BASH_SOURCE[0]}")/.." # where the stories of test/script are

programs_of() { # pattern of a plant
    sed -nE "s|^([a-z_]+/)+([a-z_]+) (.* )?$1( .*)?\$|$build/test/planted/\2_test|p" \
        planted/catchers.txt | sort -u
}

# A test that fails without any bug would prove nothing.
check_without_plants() { # program...
    local program
    for program in "$@"; do
        if ! CMOCKA_TEST_ABORT=1 PHALANX_PLANT='' timeout 300 "$program" >/dev/null 2>&1; then
            echo "$program fails without a planted bug" >&2
            exit 1
        fi
    done
}

# Of what a failed test has printed, the broken rule, or else the case that was running.
first_failure() {
    grep -aoE '\[ RUN      \] .*|\[  FAILED  \] .*|broken: [^(]*|CHECK failed: .*|^script/.*:[0-9]+$' |
        awk '{ last = $0 } !/^\[ RUN/ { exit } END { sub(/^\[[A-Z ]*\] /, "", last); print last }'
}

# The program stops at its first failure, as the remaining cases would add nothing.
by_test() { # plant
    local program out status=0
    program=$(programs_of "$1")
    [ -n "$program" ] || return 0
    out=$( (CMOCKA_TEST_ABORT=1 PHALANX_PLANT=$1 timeout 300 "$program"; exit) 2>&1) || status=$?
    case $status in
        0) ;;
        12[4-7] | 129 | 130 | 137 | 143)
            echo "$1: its test timed out, did not start or was killed (status $status)" >&2
            ;;
        *) printf '%s: %s' "$(basename "$program")" "$(first_failure <<<"$out" || true)" ;;
    esac
}

by_seeds() { # simulation plant: after how many
    local out mode last=$seeds
    # These must be caught, which about one seed in 30 does. The search ends at that seed.
    [[ $for_seeds_alone != *" $2 "* ]] || last=$((seeds > 2000 ? seeds : 2000))
    out=$("$build/bin/$1-planted" --plant "$2" --seeds "1..$last" || true)
    for mode in --story --etcd; do
        if [ "$1" = bootstrap-sim ] && [[ $out != *'first: seed'* ]]; then
            out=$("$build/bin/$1-planted" "$mode" --plant "$2" --seeds "1..$last" || true)
        fi
    done
    sed -n 's/.*first: seed [0-9]*, after \([0-9]*\)).*/\1/p' <<<"$out"
}

look_at() { # simulation plant
    local plant=$2 test count=
    test=$(by_test "$plant")
    [ "$seeds" -eq 0 ] || [ -z "$1" ] || count=$(by_seeds "$1" "$plant")
    printf '%-26s %6s   %s\n' "$plant" "${count:--}" "${test:--}"
    if [[ $for_seeds_alone == *" $plant "* ]]; then
        [ "$seeds" -eq 0 ] || [ -n "$count" ] && return
    elif [ -n "$test" ]; then
        return
    fi
    echo "$plant was not caught; does test/planted/catchers.txt name its test?" >&2
    missed=$((missed + 1))
}

mapfile -t programs < <(programs_of '[a-z_]+')
check_without_plants "${programs[@]}"
printf '%-26s %6s   %s\n' 'planted bug' seeds 'directed test'
listed=' '
for simulation in phalanx-sim bootstrap-sim gossip-sim; do
    plants=$("$build/bin/$simulation-planted" --plant list || true)
    if [ -z "$plants" ]; then
        echo "$simulation-planted lists no planted bugs; run make planted" >&2
        exit 1
    fi
    while read -r plant _; do
        look_at "$simulation" "$plant"
        listed+="$plant "
    done <<<"$plants"
done
# Some bugs are in code that no simulator runs.
while read -r plant; do
    [[ $listed == *" $plant "* ]] || look_at '' "$plant"
done < <(awk '/^[a-z]/ { for (i = 2; i <= NF; i++) print $i }' planted/catchers.txt)
exit $((missed > 0))
