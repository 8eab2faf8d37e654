#!/usr/bin/env bash
# Runs applications that depend on etcd, unchanged.
#
#   run.sh [milvus|dynamo|tooz|coredns|patroni|kubernetes]...    default: all of them
#
# The first three come from PyPI, into build/dependants; see dependants_test.py. They need root.
# CONTROL=1 runs these three on etcd instead.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../../.."

store=phalanx
[ -z "${CONTROL:-}" ] || store=etcd

# These two pin libraries that have no build for a later Python: grpcio 1.60 and pydantic 2.13.
declare -A python_of=([milvus]=3.12 [dynamo]=3.14)

from_pypi() { # name
    local folder=build/dependants/$1 pins=test/foreign/pins/$1.txt etcd python=python3
    scripts/setup.sh proxies
    if ! cmp -s "$pins" "$folder/installed"; then
        echo "dependants: fetching $1 from PyPI"
        [ -z "${python_of[$1]:-}" ] || python=$(test/foreign/tools.sh conda "python=${python_of[$1]}")/python3
        "$python" -m venv --clear "$folder"
        "$folder/bin/pip" install --quiet --disable-pip-version-check --requirement "$pins"
        cp "$pins" "$folder/installed"
    fi
    etcd=$(test/foreign/tools.sh etcd)
    PATH="$etcd:$PATH:/usr/sbin" PYTHONPATH=test/integration PYTHONDONTWRITEBYTECODE=1 \
        python3 test/foreign/dependants/dependants_test.py "$1_on_$store"
}

[ $# -gt 0 ] || set -- milvus dynamo tooz coredns patroni kubernetes
for name; do
    case $name in
        milvus | dynamo | tooz) from_pypi "$name" ;;
        coredns)
            coredns=$(test/foreign/tools.sh coredns)
            PATH="$coredns:$PATH" PYTHONPATH=test/integration python3 -B test/foreign/dependants/coredns_test.py
            ;;
        patroni)
            scripts/setup.sh patroni
            test/foreign/patroni/run.sh
            ;;
        kubernetes) test/foreign/kubernetes/run.sh ;;
        *)
            echo "dependants: there is no $name; choose from milvus, dynamo, tooz, coredns, patroni and kubernetes" >&2
            exit 2
            ;;
    esac
done
