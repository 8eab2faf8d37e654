#!/usr/bin/env bash
# Searches read_lease.pml for a stale read with spin: every order of events within some bounds.
#
#   check.sh          all bounds, and then without one rule at a time, which must let a stale read through
#   check.sh quick    the smallest bounds, and without one rule: what ctest runs
#   check.sh RULE     the shortest story that ends in a stale read without this rule
#
# A search takes at most 4 GB of memory and five minutes.
set -euo pipefail

model=$(realpath "$(dirname "${BASH_SOURCE[0]}")")/read_lease.pml
command -v spin >/dev/null || {
    echo "skipped: no spin here (scripts/setup.sh model installs it)"
    [ "${CI:-}" != true ] || exit 1
    exit 77
}

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"
failures=0
change=(-DVOTERS=1 -DNEXT_VOTERS=2 -DENTRIES=4) # node 1 takes the place of node 0; VOTERS are bits

search() { # flag...: those of the model, or of spin's program, that decide how it searches
    rm -f ./*.trail
    spin -a "$@" "$model" >/dev/null
    gcc -O2 -w -DSAFETY -DNOREDUCE -DNOBOUNDCHECK -DMEMLIM=4000 "$@" -o search pan.c
    nice timeout 300 ./search -m3000000 >found || true
}

states() {
    sed -n 's/^ *\([0-9]*\) states, stored.*/\1/p' found
}

# Completely searched, and nothing found. Spin says so too when it ran out of depth or memory.
is_clean() {
    grep -q 'errors: 0' found && ! grep -qE 'error: max search depth|out of memory|not completed' found
}

story() { # flag...
    spin -k "$(ls ./*.trail)" -T "$@" "$model" | sed '/^spin:/,$d'
}

holds() { # text flag...
    local result='no stale read'
    search "${@:2}"
    is_clean || { result='FAILED' && failures=$((failures + 1)); }
    printf '%-58s %10s states  %s\n' "$1" "$(states)" "$result"
}

# Searches in order of length, so the first story found is a shortest one. Rule 6 takes a member that
# reads while three others vote, and the last rules a change of members.
without() { # rule
    flags=("-DOFF=$1" -DBFS)
    case $1 in
        6) flags+=(-DNODES=4) ;;
        16 | 17 | 18) flags+=("${change[@]}") ;;
    esac
    search "${flags[@]}"
}

fails_without() { # rule
    local result='FAILED: no stale read'
    without "$1"
    if compgen -G '*.trail' >/dev/null && story "${flags[@]}" | tail -1 | grep -q 'stale read'; then
        result="stale read after $(story "${flags[@]}" | wc -l) events"
    else
        failures=$((failures + 1))
    fi
    printf '%-58s %10s states  %s\n' "without rule $1" "$(states)" "$result"
}

case "${1:-all}" in
    all)
        holds 'three voters, two terms' -DENTRIES=3
        holds 'three voters, two terms, finer time' -DLEASE=3
        holds 'three voters, three terms' -DTERMS=3 -DENTRIES=3 -DLEASE=1
        holds 'three voters and a learner that reads, two terms' -DNODES=4
        holds 'one voter and a learner that reads, three terms' -DNODES=2 -DVOTERS=1 -DTERMS=3 -DENTRIES=4
        holds 'a voter takes the place of the only one' "${change[@]}"
        holds 'a second voter comes' -DVOTERS=1 -DNEXT_VOTERS=3 -DENTRIES=4
        holds 'one of two voters leaves' -DVOTERS=3 -DNEXT_VOTERS=1 -DENTRIES=4
        holds 'one of three voters leaves, and reads' -DVOTERS=7 -DNEXT_VOTERS=3 -DENTRIES=4 -DLEASE=1
        for rule in $(sed -n 's/^ \*  *\([0-9]*\)  .*/\1/p' "$model"); do
            fails_without "$rule"
        done
        ;;
    quick)
        holds 'three voters, two terms'
        fails_without 9
        ;;
    *)
        without "$1"
        story "${flags[@]}"
        ;;
esac
exit $((failures > 0))
