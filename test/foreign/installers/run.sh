#!/usr/bin/env bash
# Runs the tests here on Phalanx, and then on etcd as their control.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../../.."

etcd=$(test/foreign/tools.sh etcd)
export PATH=$etcd:$PATH PYTHONPATH=test/integration PYTHONDONTWRITEBYTECODE=1
for control in "" "$etcd/etcd"; do
    echo "installers: on ${control:-Phalanx}"
    for file in test/foreign/installers/*_test.py; do
        ETCD_CONTROL=$control /usr/bin/python3 "$file"
    done
done
