#!/usr/bin/env bash
# Runs the tests here on Phalanx, or on etcd if CONTROL is set.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../../.."

etcd=$(test/foreign/tools.sh etcd)
export PATH=$etcd:$PATH PYTHONPATH=test/integration PYTHONDONTWRITEBYTECODE=1
export ETCD_CONTROL=${CONTROL:+$etcd/etcd}
echo "installers: on ${ETCD_CONTROL:-Phalanx}"
for file in test/foreign/installers/*_test.py; do
    python3 "$file"
done
