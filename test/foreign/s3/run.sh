#!/usr/bin/env bash
# Backup against SeaweedFS, in a network namespace that has only loopback. Arguments name cases.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")"
export PYTHONDONTWRITEBYTECODE=1 PYTHONPATH=$PWD/../../integration SEAWEEDFS_BIN
SEAWEEDFS_BIN=$(../tools.sh conda seaweedfs=4.18)

isolate=(unshare --net)
[ "$(id -u)" -eq 0 ] || isolate+=(--map-root-user)
exec "${isolate[@]}" sh -c 'ip link set lo up && exec python3 seaweedfs_test.py "$@"' sh "$@"
