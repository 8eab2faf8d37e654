#!/usr/bin/env bash
# Migrations with real programs, which are installed first:
#
#   run.sh etcd [CASE...]    round trips with each release in ETCD_VERSIONS
#   run.sh kubernetes        a running control plane moves from etcd to Phalanx
#   run.sh bench             converts MEGABYTES (2048) of etcd's data
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")"
export PYTHONDONTWRITEBYTECODE=1 PYTHONPATH=$PWD/../../integration ETCD_BIN KUBERNETES_BIN

case ${1:-} in
    etcd)
        for version in ${ETCD_VERSIONS:-3.4.16 3.5.36 3.6.17 3.7.4}; do
            echo "etcd $version"
            ETCD_BIN=$(../tools.sh etcd "$version")
            /usr/bin/python3 etcd_test.py "${@:2}"
        done
        ;;
    kubernetes)
        ETCD_BIN=$(../tools.sh etcd)
        KUBERNETES_BIN=$(../tools.sh kubernetes)
        /usr/bin/python3 kubernetes_test.py
        ;;
    bench)
        ETCD_BIN=$(../tools.sh etcd)
        /usr/bin/python3 bench.py
        ;;
    *)
        echo "usage: run.sh etcd [CASE...] | kubernetes | bench" >&2
        exit 2
        ;;
esac
