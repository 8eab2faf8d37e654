#!/usr/bin/env bash
# Runs the tests here on Phalanx, and then on etcd as their control. Needs root, for namespaces.
#
#   run.sh [phalanx|etcd]   only one of the two
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../../.."

only=${1:-}
if [[ ! $only =~ ^(phalanx|etcd|)$ ]]; then
    echo "usage: $0 [phalanx|etcd]" >&2
    exit 2
fi
etcd=$(test/foreign/tools.sh etcd)
kubernetes=$(test/foreign/tools.sh kubernetes)
export PATH=$kubernetes:$etcd:$PATH PYTHONPATH=test/integration PYTHONDONTWRITEBYTECODE=1

if [ "$only" != etcd ]; then
    echo "kubeadm: on Phalanx"
    unset ETCD_CONTROL
    python3 test/foreign/kubeadm/runbook_test.py
    python3 test/foreign/kubeadm/kubeadm_test.py
    python3 test/foreign/kubeadm/switch_test.py
fi
if [ "$only" != phalanx ]; then
    echo "kubeadm: on etcd"
    export ETCD_CONTROL=$etcd/etcd
    python3 test/foreign/kubeadm/runbook_test.py
    python3 test/foreign/kubeadm/kubeadm_test.py
    python3 test/integration/member_lifecycle_test.py
fi
