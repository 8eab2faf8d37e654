#!/usr/bin/env bash
# Patroni, unchanged, keeps a PostgreSQL cluster alive with three Phalanx nodes in the place of etcd:
# fetches Patroni from PyPI into build/patroni, and runs patroni_test.py.
set -euo pipefail

here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
cd "$here/../../.."
programs=$PWD/build/patroni

if [ ! -x "$programs/bin/patroni" ]; then
    echo "patroni: fetching it from PyPI"
    # Patroni runs as the user postgres, who cannot read a Python in the caller's home.
    /usr/bin/python3 -m venv "$programs"
    "$programs/bin/pip" install --quiet --disable-pip-version-check --requirement test/foreign/pins/patroni.txt
fi
PHALANX_PATRONI=$programs PYTHONDONTWRITEBYTECODE=1 python3 "$here/patroni_test.py" "$@"
