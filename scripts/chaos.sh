#!/usr/bin/env bash
# Restart machines under load, and judge what the clients saw.
#
#   scripts/chaos.sh APP ADDR [--rounds N] [--seed N]    machines of a Fly.io app
#   scripts/chaos.sh --driver mesh [...]                 five regions on this machine
#   scripts/chaos.sh --driver lossy [...]                with loss, limited bandwidth, large values
#   scripts/chaos.sh --driver mixed [...]                lossy, and some run PHALANX_PREVIOUS
#   scripts/chaos.sh --driver local [...]                five processes on this machine
#   scripts/chaos.sh --driver harmless [...]             overlapping faults that damage no data
#
# In each round clients write and read through all nodes while one machine, and
# then two at once, are stopped or killed and started again. On the emulated
# regions they may also be paused, cut off, heard or hearing no more, or slow to
# reach; who answers reads changes meanwhile, and writes may wait for as long as
# docs/reference/cluster.md says. Then what was written through each node is read
# through every other, and everything that any client saw is checked for being
# one order of operations (linearizability). The last line has the counts; the
# exit status is 0 only if nothing was wrong.
#
# With harmless faults, a round overlaps restarts, kills, pauses, cut links, slow
# disks, and outages of DNS and the bucket for --seconds N. The cluster must then
# recover without an operator. --seeds N runs so many seeds, --jobs N at a time.
#
# ADDR is one node, such as [fdaa::1]:9000; the others are asked of it. For
# Fly.io this runs inside the private network, as over its WireGuard, with `fly`
# logged in, and PHALANX_CLUSTER_KEY set if the cluster has a key. The seed decides
# who is restarted when, not how long things take. However it ends, it starts the
# machines that it stopped.
set -euo pipefail

root=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)

case ${1:-} in
    "" | -h | --help) sed -n '2,/^set/{/^set/d;s/^# \{0,1\}//p;}' "${BASH_SOURCE[0]}"; exit 2 ;;
esac
bin=$root/build/bin
beside=$(dirname "${PHALANX_SERVER:-$bin/phalanx-server}")
[ ! -x "$beside/phalanx-history" ] || bin=$beside # the release archive has no test tools
export PHALANX_HISTORY=${PHALANX_HISTORY:-$bin/phalanx-history}
[ -x "$PHALANX_HISTORY" ] || {
    echo "chaos: there is no $PHALANX_HISTORY; run 'make build' first" >&2
    exit 1
}
[ -x "$root/build/python/bin/python3" ] || {
    echo "chaos: the tests' Python modules are missing; run 'scripts/setup.sh test' first" >&2
    exit 1
}
PYTHONDONTWRITEBYTECODE=1 exec "$root/build/python/bin/python3" "$root/test/chaos/chaos.py" "$@"
