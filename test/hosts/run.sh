#!/usr/bin/env bash
# Tests what differs between hosts. Needs root.
#
#   run.sh file_systems [on_xfs|on_btrfs]   the storage tests on other file systems than ext4
#   run.sh life                             one cluster under systemd, through the operator's pages
#   run.sh systemd                          the variations of docs/install.md, and key rotations
#   run.sh mistakes                         the same hosts, with a new operator's mistakes
#   run.sh mirror_units                     the units of docs/use.md, with nginx
#   run.sh rollout                          the units of `run`, with gunicorn, PHP-FPM and PostgreSQL
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.."

if [[ ! ${1:-} =~ ^(file_systems|life|systemd|mistakes|mirror_units|rollout)$ ]] || [ "$(id -u)" -ne 0 ]; then
    echo "usage, as root: $0 file_systems|life|systemd|mistakes|mirror_units|rollout [CASE...]" >&2
    exit 2
fi
export PYTHONPATH=test/integration:test/containers PYTHONDONTWRITEBYTECODE=1
exec python3 "test/hosts/$1_test.py" "${@:2}"
