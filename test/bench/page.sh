#!/usr/bin/env bash
# Measures the release archive in build/dist/root beside etcd 3.7, and replaces each table of
# docs/internals/benchmarks.md as soon as it is measured. It takes about 20 minutes, and needs root, Go and
# a quiet machine. The options of run.sh apply: BENCH_PARTS=cli repeats one table.
set -euo pipefail

cd "$(dirname "${BASH_SOURCE[0]}")/../.."
PATH=$(test/foreign/tools.sh etcd):$PATH
export BENCH_PAGE=${BENCH_PAGE:-$PWD/docs/internals/benchmarks.md}
export BENCH_PROGRAMS=${BENCH_PROGRAMS:-build/dist/root/bin}
export BENCH_ROUNDS=${BENCH_ROUNDS:-3} BENCH_SECONDS=${BENCH_SECONDS:-1} BENCH_KEYS=${BENCH_KEYS:-50000}
failed=
for part in ${BENCH_PARTS:-ratios etcd go-client across-members cli commands cities}; do
    BENCH_PARTS=$part test/bench/run.sh || failed+=" $part"
    echo "bench: $part ended after $SECONDS s in all"
done
if [ -n "$failed" ]; then
    echo "bench: these parts failed, so their tables are not current:$failed" >&2
    exit 1
fi
