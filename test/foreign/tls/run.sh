#!/usr/bin/env bash
# The longer tests of TLS and CLUSTER_KEY. PHALANX_SERVER and PHALANX_CLI select another build.
# CONTROL=1 confirms on etcd what the suite expects of it.
set -euo pipefail
cd "$(dirname "$0")/../.."

../scripts/setup.sh test
../scripts/setup.sh java
etcd=$(foreign/tools.sh etcd)
go=$(foreign/tools.sh go)
export PATH="$etcd:$go:$PATH:/usr/sbin" PYTHONPATH=integration
if [ -n "${CONTROL:-}" ]; then
    for script in integration/tls_{table,chains}_test.py; do
        ETCD_CONTROL=$etcd/etcd python3 "$script"
    done
    exit
fi
for script in integration/{tls_table,tls_chains,cluster_key}_test.py foreign/tls/{differential,rollout,clients}_test.py; do
    python3 "$script"
done
