#!/usr/bin/env bash
# Tests what `make dist` built: dist_test.py, then the integration tests. Needs root.
# With arguments, it runs only those cases of dist_test.py.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.."

for suite in bookworm trixie; do
    root=build/dist/roots/$suite
    [ ! -d $root ] || continue
    mkdir -p $root.new
    debootstrap --variant=minbase $suite $root.new >/dev/null
    mv $root.new $root
done
test/foreign/tools.sh kubernetes >/dev/null

export PHALANX_SERVER=$PWD/build/dist/root/bin/phalanx-server PHALANX_CLI=$PWD/build/dist/root/bin/phalanx
export PHALANX_HISTORY=$PWD/build/bin/phalanx-history PYTHONPATH=$PWD/test/integration PYTHONDONTWRITEBYTECODE=1
# Tests look for their own programs beside the server.
cp --no-clobber build/bin/* build/dist/root/bin/ || true
/usr/bin/python3 test/dist/dist_test.py "$@"
[ $# -eq 0 ] || exit 0

run_one() { # script; 77 means skipped
    local log=build/dist/${1##*/}.log
    /usr/bin/python3 "$1" >"$log" 2>&1 || [ $? -eq 77 ] || { echo "FAILED $1: see $log"; return 1; }
    echo "$1: $(grep -c ^ok "$log") ok, $(grep -c ^skipped "$log") skipped"
}
export -f run_one
printf '%s\n' test/integration/*_test.py | xargs -P4 -I{} bash -c 'run_one {}'
