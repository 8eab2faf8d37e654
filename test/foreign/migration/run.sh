#!/usr/bin/env bash
# Migrations with real programs, which are installed first:
#
#   run.sh etcd [CASE...]    round trips with each release in RELEASES; without CASE, also whole clusters and `past`
#   run.sh past [CASE...]    directories that were once restored or recovered, also of old patch releases
#   run.sh kubernetes        a running control plane moves from etcd to Phalanx
#   run.sh 1.0               data and the CLI of version 1.0.0, which is built from the history
#   run.sh fixtures          rewrites the archives in test/integration/stored
#   run.sh bench             converts MEGABYTES (2048) of etcd's data, and a cluster with 500 in place
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")"
export PYTHONDONTWRITEBYTECODE=1 PYTHONPATH=$PWD/../../integration PHALANX_ETCD_BIN KUBERNETES_BIN

build_1_0() {
    local root=$PWD/../../.. folder=$PWD/../../../build/previous/1.0.0
    export PHALANX_1_BIN=${PHALANX_1_BIN:-$folder/build/bin}
    [ ! -x "$PHALANX_1_BIN/phalanx" ] || [ ! -x "$PHALANX_1_BIN/phalanx-server" ] || return 0
    mkdir -p "$folder"
    git -C "$root" archive 4029f48 | tar -x -C "$folder"
    PHALANX_THIRD_PARTY_CACHE=${PHALANX_THIRD_PARTY_CACHE:-$root/third_party/.cache} \
        cmake -S "$folder" -B "$folder/build" -GNinja -DCMAKE_BUILD_TYPE=Debug
    cmake --build "$folder/build" --target phalanx phalanx-server
}

case ${1:-} in
    etcd)
        for version in ${RELEASES:-3.4.16 3.5.36 3.6.17 3.7.4}; do
            echo "etcd $version"
            PHALANX_ETCD_BIN=$(../tools.sh etcd "$version")
            /usr/bin/python3 etcd_test.py "${@:2}"
            [ $# -gt 1 ] || /usr/bin/python3 in_place_test.py
            [ $# -gt 1 ] || /usr/bin/python3 check_test.py
            [ $# -gt 1 ] || /usr/bin/python3 connections_test.py
            [ $# -gt 1 ] || /usr/bin/python3 runbooks_test.py
        done
        [ $# -gt 1 ] || ./run.sh past
        ;;
    past)
        for version in ${RELEASES:-3.4.3 3.4.16 3.5.5 3.5.36 3.6.17 3.7.4}; do
            echo "etcd $version"
            PHALANX_ETCD_BIN=$(../tools.sh etcd "$version")
            /usr/bin/python3 past_test.py "${@:2}"
        done
        ;;
    kubernetes)
        PHALANX_ETCD_BIN=$(../tools.sh etcd)
        KUBERNETES_BIN=$(../tools.sh kubernetes)
        /usr/bin/python3 kubernetes_test.py
        ;;
    1.0)
        build_1_0
        /usr/bin/python3 version_1_test.py "${@:2}"
        ;;
    fixtures)
        build_1_0
        PHALANX_ETCD_BIN=$(../tools.sh etcd)
        /usr/bin/python3 fixtures.py
        PHALANX_ETCD_BIN=$(../tools.sh etcd 3.4.16)
        /usr/bin/python3 past_fixture.py
        ;;
    bench)
        PHALANX_ETCD_BIN=$(../tools.sh etcd)
        /usr/bin/python3 bench.py
        ;;
    *)
        echo "usage: run.sh etcd [CASE...] | past [CASE...] | kubernetes | 1.0 | fixtures | bench" >&2
        exit 2
        ;;
esac
