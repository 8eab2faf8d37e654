#!/usr/bin/env bash
# Build the release and measure it; prints tables, keeps every figure as JSON lines.
#
#   BENCH_ROUNDS=5 BENCH_SECONDS=3   how often and how long each point is measured
#   BENCH_KEYS=100000 BENCH_MANY_KEYS=1000000   what is stored
#   BENCH_VERSIONS=1000000           of keys, when they are compacted
#   BENCH_LEASE_KEYS=1500000         of the lease that is revoked
#   BENCH_PARTS="ratios etcd go-client cores bulk consensus throughput footprint cluster backup large neighbors
#                grpc-io pipeline value-cost distant across-members cli commands fleet cities write-cost polling
#                access kubernetes"
#                                    what to measure, see below
#   BENCH_PROGRAMS=DIR               measure the server and CLI in DIR, with this build's load generators
#   BENCH_SIZES="3 5"                nodes of the clusters
#
# The parts:
#
#   ratios       throughput and cost per request beside etcd, in BENCH_PAIRS=8 paired rounds. BENCH_ROWS
#                selects rows. It needs h2load, and counts system calls if perf is installed
#   polling      CPU time at 500 requests/s, with and without BUSY_POLL
#   echo         some of those rows for a gRPC server that does nothing: BENCH_ECHO, or this build's. Only
#                when asked for
#   etcd         three nodes beside three of etcd: latency, memory and starts
#   go-client    the workloads of etcd's performance page, with etcd's Go client; needs Go
#   across-members   put to event at a follower, and lock handovers, in paired rounds beside etcd; needs Go
#   cli          one `phalanx get` beside one `etcdctl get`, as whole processes
#   commands     round trips, traffic, CPU time and peak memory of each command that reads or writes many keys,
#                on two stores, beside etcdctl
#   distant      puts of one client at a round trip of 200 ms, beside etcd; needs Go
#   cores        CPU time per request by thread, with 1 to 8 gRPC threads
#   bulk         watch fan-out, a compaction under load, and the revocation of a large lease
#   revocation   only the last of those
#   steady-writes   disk writes per put at BENCH_RATES="10 100 1000" puts/s, with compaction running, beside etcd.
#                Needs root and 20 minutes. Only when asked for
#   fleet        five emulated regions: the leader's CPU time, the traffic and `push -wait` with 100 idle mirrors and
#                50 services, relative to the previous release; needs root
#   write-cost   one node: instructions of a put and of an imported key, relative to the previous release; needs
#                valgrind
#   access       one node: instructions of a get, a put and a watch event with and without a login, relative to
#                BENCH_BEFORE or the previous release; `phalanx access` with 1,000 users at a distance. Needs valgrind
#   cities       latency from five emulated cities, with gets beside etcd's; needs root
#   consensus    the engine alone
#   throughput   one node: operations a second, latency
#   footprint    one node: memory, bytes written, starts; includes du and folders
#   undo         one node: `phalanx undo` of 100,000 keys beside their import; also part of bulk
#   mirror       one node: CPU time of `phalanx mirror` per change, and `push -wait` with 200 mirrors; also part of bulk
#   rollout      one node: the server's work for a change that reaches 20 and 200 hosts of `phalanx run`; also part of bulk
#   du           one node: CPU time of `phalanx du` with BENCH_MANY_KEYS keys, and with a tenth of them
#   folders      one node: time to list 100 subfolders with BENCH_MANY_KEYS keys below them, and with 100
#   cluster      clusters: operations a second with so many in flight; latency at equal rates, of
#                calls that come at given moments whatever the answers do; memory, bytes written,
#                starts and restarts; a picture
#   kubernetes   lists, counts and updates of a large Kubernetes, beside etcd 3.7: kubernetes/run.sh
#   large        one node with MEMORY_MB=512 fills, lists, snapshots, restarts and serves a state of
#                BENCH_LARGE_MB=16384
#   backup       three nodes with and without BACKUP_URL: put throughput, memory, replay rate;
#                a restore from a distant bucket
#   neighbors    a bystander's p99 beside noisy neighbors, for BENCH_NEIGHBOR_SECONDS=6 with each of
#                BENCH_LOADS="put list compare delete flood stall" through all ways in at once.
#                BENCH_WAYS="unary pipeline http websocket stream" measures them one by one
#   grpc-io      the release build on gRPC's older and default I/O code by turns; needs `make bench-dist`
#   builds       the same rows for two builds: BENCH_BEFORE is the bin folder of the other one. Only when
#                asked for
#   growth       three nodes of ours with BENCH_GROWTH="100000 1000000 10000000" keys, a column each.
#                The last one takes ten minutes. Only when asked for
#   values       the same with values of BENCH_VALUES="100 1000 10000 100000 1000000" bytes, and at most
#                1 GB of them. Only when asked for
#   value-cost   three nodes: peak memory by value size
#   pipeline     three nodes: puts and gets through KVService.Pipeline beside unary calls
#   large-values three members with BENCH_LARGE_VALUES_MB=12000 each, and a quarter of that as memory,
#                beside etcd: throughput, compaction, defragmentation, power loss and replacement.
#                Needs root, 4.5 times that much disk, and an hour. Only when asked for
#   many-keys    the same with ten million keys of 100 bytes, and ours with fewer. Only when asked for
#   quota        three nodes near their quota under random overwrites: near_quota.py. Only when asked for
#   million      three nodes with a million keys: memory, disk, bytes written, restarts. Not among
#                those that are measured unasked, as filling etcd takes minutes
#
# etcd is measured beside it where it is in the PATH; both clusters are asked through etcd's API, by the
# same client. The machine should be quiet. page.sh runs the parts of docs/internals/benchmarks.md.
set -euo pipefail

cd "$(dirname "${BASH_SOURCE[0]}")/../.."
build=${BENCH_BUILD:-build}

cmake --preset release -B "$build" >/dev/null
cmake --build "$build" --target phalanx phalanx-server phalanx-load echo_server log_commit first_answer consensus \
    watchers phalanx-mesh
if [ -n "${BENCH_PROGRAMS:-}" ]; then
    mkdir -p "$build/measured/bin"
    ln -sfr "$build"/bin/* "$build/measured/bin"
    ln -sfr "$BENCH_PROGRAMS"/phalanx{,-server,-etcd} "$build/measured/bin"
    build=$build/measured
fi
export PYTHONDONTWRITEBYTECODE=1
python3 test/bench/bench.py "$build"
if [[ " ${BENCH_PARTS-kubernetes} " == *" kubernetes "* ]]; then
    test/bench/kubernetes/run.sh "$build"
fi
if [[ " ${BENCH_PARTS-} " == *" quota "* ]]; then
    PHALANX_SERVER=$(realpath "$build")/bin/phalanx-server test/bench/near_quota.py
fi
