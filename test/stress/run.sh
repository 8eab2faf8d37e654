#!/usr/bin/env bash
# Builds the server with ASan and UBSan in build/asan, and runs api_stress.py on it with the
# given arguments. Needs the ordinary build.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.."

cmake --preset asan >/dev/null
cmake --build --preset asan --target phalanx-server -- --quiet
PHALANX_SERVER=$PWD/build/asan/bin/phalanx-server UBSAN_OPTIONS=print_stacktrace=1 \
    PYTHONDONTWRITEBYTECODE=1 exec test/stress/api_stress.py "$@"
