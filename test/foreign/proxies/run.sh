#!/usr/bin/env bash
# Runs the transport tests with real proxies and clients. CONTROL=1 runs them on etcd.
set -euo pipefail
cd "$(dirname "$0")/../.."

etcd=$(foreign/tools.sh etcd)
environment=../build/proxies
python3 -m venv "$environment"
"$environment/bin/pip" install --quiet --requirement requirements.txt --constraint foreign/pins/etcd3gw.txt etcd3gw
export PATH="$etcd:$PATH:/usr/sbin"
for script in integration/etcd_transport_test.py foreign/proxies/proxies_test.py; do
    PHALANX_CONTROL=${CONTROL:+$etcd/etcd} "$environment/bin/python" "$script"
done
