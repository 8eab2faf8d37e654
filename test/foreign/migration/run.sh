#!/usr/bin/env bash
# Migrations with real programs, which are installed first:
#
#   run.sh etcd [CASE...]    round trips with each release in RELEASES; without CASE, also whole clusters and `past`
#   run.sh past [CASE...]    directories that were once restored or recovered, also of old patch releases
#   run.sh kubernetes        a running control plane moves from etcd to Phalanx
#   run.sh fixtures          rewrites etcd's directories in test/integration/stored
#   run.sh bench             converts MEGABYTES (2048) of etcd's data, and a cluster with 500 in place
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")"
export PYTHONDONTWRITEBYTECODE=1 PYTHONPATH=$PWD/../../integration PHALANX_ETCD_BIN KUBERNETES_BIN

case ${1:-} in
    etcd)
        for version in ${RELEASES:-3.4.16 3.5.37 3.6.18 3.7.5}; do
            echo "etcd $version"
            PHALANX_ETCD_BIN=$(../tools.sh etcd "$version")
            python3 etcd_test.py "${@:2}"
            [ $# -gt 1 ] || python3 in_place_test.py
            [ $# -gt 1 ] || python3 check_test.py
            [ $# -gt 1 ] || python3 connections_test.py
            [ $# -gt 1 ] || python3 runbooks_test.py
        done
        [ $# -gt 1 ] || ./run.sh past
        ;;
    past)
        for version in ${RELEASES:-3.4.3 3.4.16 3.5.5 3.5.37 3.6.18 3.7.5}; do
            echo "etcd $version"
            PHALANX_ETCD_BIN=$(../tools.sh etcd "$version")
            python3 past_test.py "${@:2}"
        done
        ;;
    kubernetes)
        PHALANX_ETCD_BIN=$(../tools.sh etcd)
        KUBERNETES_BIN=$(../tools.sh kubernetes)
        python3 kubernetes_test.py
        ;;
    fixtures)
        PHALANX_ETCD_BIN=$(../tools.sh etcd)
        python3 fixtures.py
        PHALANX_ETCD_BIN=$(../tools.sh etcd 3.4.16)
        python3 past_fixture.py
        ;;
    bench)
        PHALANX_ETCD_BIN=$(../tools.sh etcd)
        python3 bench.py
        ;;
    *)
        echo "usage: run.sh etcd [CASE...] | past [CASE...] | kubernetes | fixtures | bench" >&2
        exit 2
        ;;
esac
