#!/usr/bin/env bash
# etcd's own integration tests, from its published Go module, on members that are Phalanx nodes:
#   run.sh [regex]    of `package/Test`; all without it
# Without a regex, a last test has an etcd go on with what Phalanx had: move_back_test.py.
#
# Each test is a process of its own. Those in cannot_pass.txt are left out. Everything that is built or
# fetched goes to build/etcd and Go's own caches.
set -euo pipefail

here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
cd "$here/../../.."
version=v$(<test/foreign/etcd_version.txt)
work=$PWD/build/etcd
export PHALANX_SERVER=${PHALANX_SERVER:-$PWD/build/bin/phalanx-server}
packages=(clientv3 clientv3/{lease,watch,concurrency,experimental/recipes,connectivity,naming,examples} .)

# These look into the memory, the files or the log lines of a member.
inside=({corrupt,member,metrics,tracing,utl_wal_version,clientv3/watch/v3_watch_restore}_test.go)

copy_tests() {
    local published module
    published=$(cd "$work" && go mod download -json "go.etcd.io/etcd/tests/v3@$version" |
        sed -n 's/.*"Dir": "\(.*\)".*/\1/p')
    rm -rf "$work/tests"
    cp -r --no-preserve=mode "$published" "$work/tests"
    cp "$here"/integration/*.go "$work/tests/framework/integration/"
    cd "$work/tests"
    (cd integration && rm "${inside[@]}")
    rm integration/cache_test.go # it tests a client library, and needs that library's own module
    # Tests that sleep for an election timeout must count in the nodes' ticks.
    sed -i 's/TickDuration = 10 /TickDuration = 50 /' framework/config/cluster.go
    # A write on a partitioned member ends with "no leader" instead of a timeout; see docs/reference/etcd.md.
    sed -i '/^func isErrorExpected/,/^}/s/return /&errors.Is(err, rpctypes.ErrNoLeader) || /' \
        integration/clientv3/connectivity/network_partition_test.go
    # A snapshot has the storage version of 3.6, so that both releases can restore it.
    sed -i 's/resp.Version != "3.7.0"/resp.Version != "3.6.0"/' integration/clientv3/maintenance_test.go
    # In etcd's repository its other modules are beside this one.
    for module in $(sed -n 's/^\t\(go.etcd.io[^ ]*\) => .*/\1/p' go.mod); do
        go mod edit -dropreplace="$module"
    done
}

program_of() { echo "$work/bin/$(basename "$(realpath -m "/integration/$1")")"; }

build_tests() {
    local package
    for package in "${packages[@]}"; do
        GOFLAGS=-mod=mod nice go test -vet=off -c -o "$(program_of "$package")" "./integration/$package"
    done
}

list_tests() {
    local package
    for package in "${packages[@]}"; do
        (cd "integration/$package" && "$(program_of "$package")" -test.list '^(Test|Example)' 2>/dev/null) |
            sed -nE "s|^(Test\|Example)|$package $(basename "$(program_of "$package")")/&|p"
    done
}

# Prints how it ended, and what the test said if it failed.
run_test() {
    local package=$1 name=$2 log=$work/logs/${2//\//.}.log result
    cd "integration/$package"
    "$work/bin/${name%/*}" -test.v -test.run "^${name#*/}\$" -test.timeout 120s >"$log" 2>&1 || true
    result=$(sed -n "s/^--- \([A-Z]*\): ${name#*/} .*/\1/p" "$log" | tail -1)
    echo "${result:-FAIL} $name"
    case $result in
    PASS | SKIP) ;;
    *) grep -E '^ +[a-z0-9_]+\.go:[0-9]+: |^\s+Error:|^panic: ' "$log" | grep -v logger.go | cut -c1-300 | head -5 ;;
    esac
}

PATH=$(test/foreign/tools.sh go):$PATH
mkdir -p "$work/bin" "$work/logs"
echo "etcd-tests: building them; the first time this takes some minutes"
copy_tests
build_tests
export work
export -f run_test
list_tests | grep -E -- "${1:-.}" | grep -vwFf <(sed -n 's/^\([^# ][^ ]*\).*/\1/p' "$here/cannot_pass.txt") |
    xargs -r -P 8 -L 1 bash -c 'run_test "$@"' run_test | tee "$work/results"
echo "etcd-tests: $(grep -c '^PASS' "$work/results") passed, $(grep -c '^SKIP' "$work/results") skipped," \
    "$(grep -c '^FAIL' "$work/results") failed; logs are in $work/logs"
[ $# -gt 0 ] || (etcd=$("$here/../tools.sh" etcd) && PATH=$etcd:$PATH python3 "$here/move_back_test.py")
! grep -q '^FAIL' "$work/results"
