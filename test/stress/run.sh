#!/usr/bin/env bash
# Builds the server with ASan and UBSan in build/sanitized, and runs api_stress.py on it with the
# given arguments. Needs the ordinary build.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.."

cmake -S . -B build/sanitized -GNinja -DCMAKE_BUILD_TYPE=Debug -DCMAKE_C_FLAGS_DEBUG="-Og -g1" \
    -DPHALANX_SANITIZE=address,undefined -DPHALANX_TESTS=OFF \
    -DPHALANX_UPB_GENERATOR="$PWD/build/third_party/protoc-gen-upb" >/dev/null
cmake --build build/sanitized --target phalanx-server --parallel 2 -- --quiet
PHALANX_SERVER=$PWD/build/sanitized/bin/phalanx-server UBSAN_OPTIONS=print_stacktrace=1 \
    PYTHONDONTWRITEBYTECODE=1 exec test/stress/api_stress.py "$@"
