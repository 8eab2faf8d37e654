#!/usr/bin/env bash
# Runs the integration tests and the API stress test on a server with ThreadSanitizer and four gRPC
# threads. Needs the ordinary build. TESTS selects integration tests, as in test/integration/run.sh.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.."

cmake --preset tsan >/dev/null
cmake --build --preset tsan --target phalanx-server -- --quiet
work=$PWD/build/tsan/threads
rm -rf "$work"
mkdir -p "$work/bin" "$work/reports"
cp build/tsan/bin/phalanx-server "$work/bin"

# Reports go to files, because a test that kills a server never sees its exit status.
export GRPC_THREADS=4 TSAN_OPTIONS="ignore_noninstrumented_modules=1 log_path=$work/reports/process"
status=0
test/integration/run.sh "$work/bin" "$work/logs" || status=1
PHALANX_SERVER=$work/bin/phalanx-server PYTHONDONTWRITEBYTECODE=1 \
    test/stress/api_stress.py --seconds 60 --seed 1 || status=1
if grep -r '^SUMMARY: ThreadSanitizer' "$work/reports"; then
    status=1
fi
exit $status
