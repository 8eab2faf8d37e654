#!/usr/bin/env bash
# Tests what `make dist` built: dist_test.py, sbom_test.py, then the integration tests on both of gRPC's I/O paths.
# Needs root. With arguments, it runs only those cases of dist_test.py. TESTS selects integration tests.
# IO_PATHS selects the paths: `default` is the one that Phalanx chooses, and `upstream` is gRPC's own choice.
# UPSTREAM_TESTS selects other tests for the second.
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

run_on_archive() { # script case...
    local bin=$PWD/build/dist/root/bin
    PHALANX_SERVER=$bin/phalanx-server PHALANX_CLI=$bin/phalanx PYTHONPATH=test/integration python3 -B "$@"
}

run_on_archive test/dist/dist_test.py "$@"
[ $# -eq 0 ] || exit 0
scanner=$(test/foreign/tools.sh conda grype=0.110.0)
GRYPE=$scanner/grype run_on_archive test/dist/sbom_test.py
status=0
for path in ${IO_PATHS:-default upstream}; do
    case $path in
        default) unset GRPC_EXPERIMENTS && selected=${TESTS:-.} ;;
        upstream) export GRPC_EXPERIMENTS= && selected=${UPSTREAM_TESTS:-${TESTS:-.}} ;;
        *) echo "dist-test: IO_PATHS takes default and upstream, not $path" >&2 && exit 2 ;;
    esac
    scripts/test.sh release -L '^integration$' -R "$selected" || status=1
done
exit $status
