#!/usr/bin/env bash
# Runs the cases that are marked @memory_test, one at a time.
#
#   test/schedule/memory.sh [PATTERN...]   only in the scripts whose paths match a pattern
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.."
export PHALANX_MEMORY=1 PHALANX_JOBS=1 PHALANX_SEED=${PHALANX_SEED:-1}

if ! scripts=$(grep -l '^@memory_test' test/{integration,stress}/*_test.py | grep -E -f <(printf '%s\n' "$@")); then
    echo "memory: no script with memory cases matches: $*" >&2
    exit 2
fi
failed=()
for script in $scripts; do
    python3 -B "$script" || failed+=("$script")
done
if [ ${#failed[@]} -gt 0 ]; then
    echo "memory: cases failed or were skipped in ${failed[*]}" >&2
    exit 1
fi
