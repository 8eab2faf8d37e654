#!/usr/bin/env bash
# The own tests of etcd's clients for Python, on three Phalanx nodes: fetches the clients and the sources
# that hold their tests from PyPI into build/python-clients, and runs clients_test.py.
set -euo pipefail

here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
cd "$here/../../.."
export PHALANX_PYTHON_CLIENTS=$PWD/build/python-clients

# fetch CLIENT VERSION; its pins include what its tests need
fetch() {
    local folder=$PHALANX_PYTHON_CLIENTS/$1
    [ ! -e "$folder/is-complete" ] || return 0
    echo "python-clients: fetching $1 $2 from PyPI"
    rm -rf "$folder"
    python3 -m venv "$folder"
    PIP_DISABLE_PIP_VERSION_CHECK=1 "$folder/bin/pip" install --quiet --use-pep517 "$1==$2" \
        --requirement "test/foreign/pins/$1.txt"
    PIP_DISABLE_PIP_VERSION_CHECK=1 "$folder/bin/pip" download --quiet --no-deps --no-binary "$1" \
        --dest "$folder" "$1==$2"
    mkdir "$folder/source"
    tar xzf "$folder/$1-$2.tar.gz" --strip-components=1 -C "$folder/source"
    touch "$folder/is-complete"
}

# The first is of 2020, and so is what it works with.
fetch etcd3 0.12.0
fetch aetcd 1.0.0
fetch etcd3gw 2.8.0
PYTHONDONTWRITEBYTECODE=1 python3 "$here/clients_test.py" "$@"
