#!/usr/bin/env bash
# Measures the release archive in build/dist/root beside etcd 3.7, and replaces each table of
# docs/benchmarks.md as soon as it is measured. It takes about 11 minutes, and needs root, Go and
# a quiet machine. The options of run.sh apply: BENCH_PARTS=cores repeats one table.
set -euo pipefail

cd "$(dirname "${BASH_SOURCE[0]}")/../.."
PATH=$(test/foreign/tools.sh etcd):$PATH
export BENCH_PAGE=${BENCH_PAGE:-$PWD/docs/benchmarks.md}
export BENCH_PROGRAMS=${BENCH_PROGRAMS:-build/dist/root/bin}
export BENCH_PARTS=${BENCH_PARTS:-etcd go-client cores cities bulk kubernetes-table}
export BENCH_ROUNDS=${BENCH_ROUNDS:-3} BENCH_SECONDS=${BENCH_SECONDS:-1} BENCH_KEYS=${BENCH_KEYS:-50000}
export BENCH_VERSIONS=${BENCH_VERSIONS:-150000} BENCH_FAILOVERS=${BENCH_FAILOVERS:-3}
exec test/bench/run.sh
