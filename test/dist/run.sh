#!/usr/bin/env bash
# Tests what `make dist` built: dist_test.py, then the integration tests on both of gRPC's I/O paths.
# Needs root. With arguments, it runs only those cases of dist_test.py. TESTS selects integration tests.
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

bin=$PWD/build/dist/root/bin
PHALANX_SERVER=$bin/phalanx-server PHALANX_CLI=$bin/phalanx PYTHONPATH=test/integration PYTHONDONTWRITEBYTECODE=1 \
    /usr/bin/python3 test/dist/dist_test.py "$@"
[ $# -eq 0 ] || exit 0
status=0
test/integration/run.sh "$bin" build/dist/logs || status=1
GRPC_EXPERIMENTS='' test/integration/run.sh "$bin" build/dist/logs-default-io || status=1
exit $status
