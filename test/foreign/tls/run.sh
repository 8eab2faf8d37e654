#!/usr/bin/env bash
# The longer tests of TLS and CLUSTER_KEY. PHALANX_SERVER and PHALANX_CLI select another build.
set -euo pipefail
cd "$(dirname "$0")/../.."

../scripts/setup.sh test
hash mvn javac 2>/dev/null || ../scripts/setup.sh java
etcd=$(foreign/tools.sh etcd)
go=$(foreign/tools.sh go)
export PATH="$etcd:$go:$PATH:/usr/sbin" PYTHONPATH=integration
for script in integration/tls_{table,chains}_test.py; do
    ETCD_CONTROL=$etcd/etcd python3 "$script"
done
for script in integration/{tls_table,tls_chains,cluster_key}_test.py foreign/tls/{differential,rollout,clients}_test.py; do
    python3 "$script"
done
