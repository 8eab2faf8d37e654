#!/usr/bin/env bash
# Runs robustness_test.py on Phalanx, or on etcd if CONTROL is set. Needs root. Arguments name
# single tests. PHALANX_ROUNDS=4 combines every fault with every kind of traffic.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../../.."

control=${CONTROL:+$(test/foreign/tools.sh etcd)/etcd}
go=$(test/foreign/tools.sh go)/go
echo "robustness: building etcd's traffic and validators; the first time this takes some minutes"
"$go" -C test/foreign/robustness/clients build -o "$PWD/build/bin/robustness" .
cmake --build build --target print_log phalanx-server-planted

export PYTHONPATH=test/integration PYTHONDONTWRITEBYTECODE=1
echo "robustness: on ${control:-Phalanx}"
ETCD_CONTROL=$control python3 test/foreign/robustness/robustness_test.py "$@"
